//! The last hour of a broker, in memory, for charts that need no Prometheus.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use broker_api::dispatch::Node;
use broker_replicas::Hosted;
use broker_runtime::clock::now_ms;
use broker_runtime::metrics::requests::TimesThen;
use broker_runtime::metrics::traffic::{Flow, TrafficThen};
use broker_runtime::metrics::{LOOK_EVERY, process};
use wire::api::ApiKey;

const SAMPLES: usize = (3600 / LOOK_EVERY.as_secs()) as usize;

/// How things went between two looks. `None` is what nobody knows: there was no such request, or a partition has left
/// with its counts.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// When the second one was, in milliseconds since 1970.
    pub at_ms: i64,
    /// Bytes a second that clients produced.
    pub bytes_in: Option<f64>,
    /// That consumers fetched.
    pub bytes_out: Option<f64>,
    /// That were fetched from leaders.
    pub replicated_in: Option<f64>,
    /// That followers fetched.
    pub replicated_out: Option<f64>,
    /// Records a second that clients produced.
    pub records_in: Option<f64>,
    /// Requests a second.
    pub requests: Option<f64>,
    /// What 99 in 100 produces were answered in.
    pub produce_p99_ms: Option<f64>,
    /// The same of fetches, with their wait for records.
    pub fetch_p99_ms: Option<f64>,
    /// Partitions led here with replicas that are not in sync.
    pub under_replicated: u32,
    /// Of one core.
    pub cpu_percent: Option<f64>,
    /// Resident.
    pub memory_bytes: Option<f64>,
    /// What a sync takes in the slowest directory.
    pub sync_ms: Option<f64>,
}

/// See the module.
#[derive(Debug, Default)]
pub struct Hour {
    last: Option<Counts>,
    samples: VecDeque<Sample>,
}

#[derive(Debug)]
struct Counts {
    at: Instant,
    traffic: TrafficThen,
    requests: u64,
    produces: TimesThen,
    fetches: TimesThen,
    cpu_us: Option<u64>,
    under_replicated: u32,
}

impl Counts {
    fn of(node: &Node) -> Counts {
        let (image, me) = (node.metadata.image(), Some(node.config.node_id));
        let (mut traffic, mut under_replicated) = (TrafficThen::default(), 0);
        for topic in node.replicas().topics().iter() {
            let known = image.topics.by_id(topic.id);
            for (index, hosted) in &topic.partitions {
                if let Hosted::Online(partition) = hosted {
                    traffic = traffic.and(partition.traffic());
                }
                let known = known.and_then(|topic| topic.partition(*index));
                let lacks = known.is_some_and(|it| it.leader == me && it.isr.len() < it.replication_factor());
                under_replicated += u32::from(lacks);
            }
        }
        let times = |api| {
            node.metrics
                .requests
                .of(api)
                .map(|it| it.now())
                .unwrap_or_default()
        };
        Counts {
            at: Instant::now(),
            traffic,
            requests: ApiKey::ALL.iter().map(|api| times(*api).count()).sum(),
            produces: times(ApiKey::Produce),
            fetches: times(ApiKey::Fetch),
            cpu_us: process::cpu_us(),
            under_replicated,
        }
    }

    fn since(&self, then: &Counts) -> Sample {
        let seconds = self.at.duration_since(then.at).as_secs_f64().max(0.001);
        let rate = |now: u64, then: u64| Some(now.checked_sub(then)? as f64 / seconds);
        let flow = |flow| rate(self.traffic.of(flow), then.traffic.of(flow));
        let cpu = self
            .cpu_us
            .zip(then.cpu_us)
            .and_then(|(now, then)| rate(now, then));
        Sample {
            bytes_in: flow(Flow::BytesIn),
            bytes_out: flow(Flow::BytesOut),
            replicated_in: flow(Flow::ReplicatedBytesIn),
            replicated_out: flow(Flow::ReplicatedBytesOut),
            records_in: flow(Flow::RecordsIn),
            requests: rate(self.requests, then.requests),
            produce_p99_ms: self.produces.since(&then.produces).quantile_ms(0.99),
            fetch_p99_ms: self.fetches.since(&then.fetches).quantile_ms(0.99),
            under_replicated: self.under_replicated,
            cpu_percent: cpu.map(|us| us / 10_000.0),
            ..Sample::default()
        }
    }
}

impl Hour {
    /// How far apart looks are to be.
    pub const LOOK_EVERY: Duration = LOOK_EVERY;

    pub(crate) fn look(&mut self, node: &Node) {
        let now = Counts::of(node);
        if let Some(then) = &self.last {
            if self.samples.len() >= SAMPLES {
                self.samples.pop_front();
            }
            self.samples.push_back(Sample {
                at_ms: now_ms(),
                memory_bytes: process::resident_bytes().map(|bytes| bytes as f64),
                sync_ms: node.replicas().sync_time_us().map(|us| us as f64 / 1000.0),
                ..now.since(then)
            });
        }
        self.last = Some(now);
    }

    /// The oldest first.
    pub fn samples(&self) -> impl Iterator<Item = &Sample> {
        self.samples.iter()
    }
}
