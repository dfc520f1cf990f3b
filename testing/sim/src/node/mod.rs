//! The node: what `crates/broker` does with threads, done by calls.
//!
//! Every failure of the disk stops the node at once, as the broker does with its last directory.

mod controller;
mod groups;
mod partitions;

pub(crate) use partitions::Produced;

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;

use coordinator::{Answer, GroupShard};
use model::{BrokerEpoch, BrokerId, Uuid};
use quorum::FirstVoters;
use quorum_controller::QuorumController;
use replication::ProduceOutcome;
use storage::{Disk, LastShutdown, LogConfig, LogDir, MetaProperties, Random, Shutdown, SimDisk};

use crate::halt::{Halt, halt};
use crate::logs::{DIR, Logs};
use crate::plant::Planted;

/// Its number.
const ID: BrokerId = BrokerId(1);
const DIRECTORY_ID: Uuid = Uuid([9; 16]);

/// What the node tells a client later than in its answer.
#[derive(Clone, Debug)]
pub(crate) enum Effect {
    /// A produce that waited has ended.
    Produced { token: u64, outcome: ProduceOutcome },
    /// A group answers.
    Answered { token: u64, answer: Answer },
}

/// A running node.
pub(crate) struct Node {
    pub(crate) logs: Logs,
    quorum: QuorumController,
    epoch: BrokerEpoch,
    shards: BTreeMap<i32, GroupShard<u64>>,
    /// What shards have decided to write, in order.
    writes: VecDeque<(i32, coordinator::Write)>,
    /// Whether that is being appended.
    appends: bool,
    producer_ids: std::ops::Range<i64>,
    pub(crate) effects: Vec<Effect>,
}

/// What a node is started with.
pub(crate) struct Start<'a> {
    pub(crate) disk: &'a SimDisk,
    pub(crate) log_config: LogConfig,
    pub(crate) entropy: Random,
    pub(crate) planted: Planted,
}

impl Node {
    /// Formats what is not formatted, repairs what a crash left, and leads everything.
    pub(crate) fn start(start: Start<'_>, now_ms: i64) -> Result<Node, Halt> {
        let disk: Arc<dyn Disk> = Arc::new(start.disk.clone());
        let dir = LogDir::open(disk.clone(), Path::new(DIR)).map_err(halt)?;
        if dir.meta_properties().map_err(halt)?.is_none() {
            format(&*disk, &dir, now_ms)?;
        }
        let last = dir.take_last_shutdown().map_err(halt)?;
        let quorum = controller::open_quorum(&disk, now_ms)?;
        let mut node = Node {
            logs: Logs::new(dir, start.log_config, start.entropy, start.planted),
            quorum,
            epoch: BrokerEpoch(-1),
            shards: BTreeMap::new(),
            writes: VecDeque::new(),
            appends: false,
            producer_ids: 0..0,
            effects: Vec::new(),
        };
        node.register(last, now_ms)?;
        let image = node.quorum.image();
        node.logs.open(image, ID, last.shutdown, now_ms)?;
        node.unfence(now_ms)?;
        node.load_shards(now_ms)?;
        Ok(node)
    }

    /// Stops in order: everything is durable and closed, the marker comes last.
    pub(crate) fn stop(mut self, now_ms: i64) -> Result<(), Halt> {
        self.logs.begin_sync();
        self.end_sync(now_ms)?;
        self.leave_cluster(now_ms)?;
        self.quorum.close(now_ms).map_err(halt)?;
        self.logs.close(self.epoch)
    }

    /// The upkeep of a running node.
    pub(crate) fn tick(&mut self, now_ms: i64) -> Result<(), Halt> {
        self.tick_shards(now_ms)?;
        self.logs.compact(now_ms)?;
        if let Some(job) = self.quorum.maintain(now_ms).map_err(halt)? {
            job.run();
        }
        Ok(())
    }
}

/// What marks a directory as formatted comes last.
fn format(disk: &dyn Disk, dir: &LogDir, now_ms: i64) -> Result<(), Halt> {
    let levels = ::controller::default_levels(None, &::controller::ChosenLevels::new()).map_err(halt)?;
    let records = ::controller::format_records(&levels);
    quorum::write_first_snapshot(disk, dir.path(), FirstVoters::Configured, &records, now_ms)
        .map_err(halt)?;
    dir.write_meta_properties(&MetaProperties {
        cluster_id: "simulated".to_owned(),
        node_id: ID,
        directory_id: Some(DIRECTORY_ID),
    })
    .map_err(halt)
}

fn is_clean(last: LastShutdown, epoch: Option<BrokerEpoch>) -> bool {
    last.shutdown == Shutdown::Clean && last.broker_epoch == epoch
}
