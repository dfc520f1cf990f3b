//! The other replicas of a partition, read as a consumer reads them: followers answer too (KIP-392), with committed records
//! only, and nobody takes the request for the progress of a follower.

use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use broker_cluster::metadata::MetadataCache;
use broker_config::NodeConfig;
use broker_network::peers::{Address, Lane, Peers};
use bytes::Bytes;
use model::{BrokerId, ErrorCode, LeaderEpoch, Offset};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};

use super::HostedPartition;
use crate::replicas::DiskMonitor;

const FETCH_BYTES: i32 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);
/// How often a wait for an answer looks whether the broker stops.
const LOOK_EVERY: Duration = Duration::from_millis(50);
const PAST_ANY_END: Offset = Offset(i64::MAX);
const STOPS: &str = "the node is shutting down";

/// Another broker that has a replica.
pub(super) struct Holder {
    pub(super) id: BrokerId,
    pub(super) is_in_sync: bool,
    /// `None` while it does not serve.
    address: Option<Address>,
    leader_epoch: LeaderEpoch,
}

/// A replica's response.
struct Fetched {
    code: i16,
    log_start_offset: Offset,
    records: Bytes,
}

/// See the module.
pub(super) struct Copies {
    pub(super) config: Arc<NodeConfig>,
    pub(super) metadata: Arc<MetadataCache>,
    pub(super) peers: Arc<Peers>,
}

impl Copies {
    pub(super) fn of(monitor: &DiskMonitor) -> Copies {
        Copies {
            config: monitor.config.clone(),
            metadata: monitor.metadata.clone(),
            peers: monitor.peers.clone(),
        }
    }

    /// Those in sync first; `None` where the metadata does not have the partition.
    pub(super) fn holders(&self, hosted: &HostedPartition) -> Option<Vec<Holder>> {
        let image = self.metadata.image();
        let (topic_id, index) = hosted.key();
        let partition = image.topics.by_id(topic_id)?.partition(index)?;
        let holder = |id: &BrokerId| {
            let broker = image.cluster.broker(*id).filter(|broker| !broker.fenced);
            let endpoint = broker.and_then(|broker| broker.endpoint(&self.config.inter_broker_listener));
            Holder {
                id: *id,
                is_in_sync: partition.isr.contains(id),
                address: endpoint.map(|it| Address {
                    host: it.host.to_string(),
                    port: it.port,
                }),
                leader_epoch: partition.leader_epoch,
            }
        };
        let others = partition.replicas.iter().filter(|id| **id != self.config.node_id);
        let mut holders: Vec<Holder> = others.map(holder).collect();
        holders.sort_by_key(|holder| !holder.is_in_sync);
        Some(holders)
    }

    /// Batches from an offset on, or why there are none.
    pub(super) fn fetch(
        &self,
        holder: &Holder,
        partition: &HostedPartition,
        offset: Offset,
    ) -> Result<Bytes, String> {
        let Fetched { code, records, .. } = self.request(holder, partition, offset)?;
        if code != 0 {
            let name = ErrorCode::from_code(code).map_or("unknown error code", ErrorCode::name);
            return Err(format!("fetch failed: {name}"));
        }
        Ok(records)
    }

    /// `false` only if the replica's response shows that it lacks the record.
    pub(super) fn may_have(&self, holder: &Holder, partition: &HostedPartition, offset: Offset) -> bool {
        match self.request(holder, partition, offset) {
            Ok(Fetched { code: 0, records, .. }) => match records.first_chunk() {
                Some(base_offset) => i64::from_be_bytes(*base_offset) <= offset.0,
                // Its high watermark is behind, or its log ends here.
                None => holder.is_in_sync,
            },
            Ok(Fetched { code, .. }) => match ErrorCode::from_code(code) {
                Some(ErrorCode::OffsetOutOfRange | ErrorCode::CorruptMessage) => false,
                // It has the same gap, unless its disk is offline and every offset fails so.
                Some(ErrorCode::KafkaStorageError) => {
                    offset == PAST_ANY_END || self.may_have(holder, partition, PAST_ANY_END)
                }
                _ => true,
            },
            Err(_) => true,
        }
    }

    /// A replica's log start offset, or the end of a gap that it has too; `None` while that is not known.
    pub(super) fn first_served(
        &self,
        holder: &Holder,
        partition: &HostedPartition,
        gap: Range<Offset>,
    ) -> Option<Offset> {
        let behind = self.request(holder, partition, gap.end).ok()?;
        let start = match ErrorCode::from_code(behind.code)? {
            ErrorCode::None => behind.log_start_offset,
            // Its own gap may be longer.
            ErrorCode::KafkaStorageError => gap.start,
            _ => return None,
        };
        let has_some = [start, Offset(gap.end.0 - 1)]
            .into_iter()
            .any(|it| self.may_have(holder, partition, it));
        Some(if has_some { start } else { gap.end })
    }

    fn request(
        &self,
        holder: &Holder,
        partition: &HostedPartition,
        offset: Offset,
    ) -> Result<Fetched, String> {
        let address = holder.address.as_ref().ok_or("the broker is unavailable")?;
        let name = partition.topic_partition();
        let request = FetchRequest {
            max_bytes: FETCH_BYTES,
            topics: vec![FetchTopic {
                topic: (&*name.topic).into(),
                topic_id: partition.topic_id(),
                partitions: vec![FetchPartition {
                    partition: name.partition,
                    current_leader_epoch: holder.leader_epoch.0,
                    fetch_offset: offset.0,
                    partition_max_bytes: FETCH_BYTES,
                    ..FetchPartition::default()
                }],
            }],
            ..FetchRequest::default()
        };
        let (sender, receiver) = sync_channel(1);
        // It is called whatever happens.
        let done = move |answer| drop(sender.send(answer));
        self.peers.ask(address, Lane::Repair, TIMEOUT, |_| request, done);
        while !partition.dir().scrubber.is_stopped() {
            if let Ok(answer) = receiver.recv_timeout(LOOK_EVERY) {
                return records_of(answer.map_err(|error| error.to_string())?.1);
            }
        }
        Err(STOPS.to_owned())
    }
}

fn records_of(response: FetchResponse) -> Result<Fetched, String> {
    let data = response
        .responses
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next();
    let code = data.as_ref().map_or(response.error_code, |data| data.error_code);
    let log_start_offset = Offset(data.as_ref().map_or(-1, |data| data.log_start_offset));
    let records = data
        .and_then(|data| data.records)
        .map_or(Ok(Bytes::new()), |it| it.to_bytes());
    let records = records.map_err(|error| error.to_string())?;
    Ok(Fetched {
        code,
        log_start_offset,
        records,
    })
}
