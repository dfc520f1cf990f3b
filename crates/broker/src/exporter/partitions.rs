//! The partitions of this broker: their traffic, their logs, and from their leader who is in sync.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_api::dispatch::Node;
use broker_replicas::{Figures, Hosted};
use broker_runtime::metrics::page::Page;
use broker_runtime::metrics::traffic::{Flow, TrafficThen};
use metadata::image::Partition;
use model::TopicPartition;

/// A partition here: by topic and index, as the metadata has it, and by the replica itself.
struct Seen {
    topic: Arc<str>,
    index: String,
    known: Option<Arc<Partition>>,
    figures: Option<Figures>,
    leads: bool,
}

impl Seen {
    fn labels(&self) -> [(&str, &str); 2] {
        [("topic", &self.topic), ("partition", &self.index)]
    }

    /// What the metadata says, where this broker leads.
    fn led(&self) -> Option<&Partition> {
        self.known.as_deref().filter(|_| self.leads)
    }

    /// How many are in sync beyond those that must be.
    fn spare(&self) -> Option<i64> {
        let (known, figures) = (self.led()?, self.figures.as_ref()?);
        let needed = figures.min_in_sync.min(known.replication_factor());
        Some(known.isr.len() as i64 - needed as i64)
    }
}

/// The ends of the partitions that are known here, for who reckons lags.
pub(super) type Ends = BTreeMap<TopicPartition, i64>;

pub(super) fn write(page: &mut Page, node: &Arc<Node>) -> Ends {
    let (image, me) = (node.metadata.image(), node.config.node_id);
    let mut seen = Vec::new();
    let mut ends = Ends::new();
    for topic in node.replicas().topics().iter() {
        let known = image.topics.by_id(topic.id);
        for (index, hosted) in &topic.partitions {
            let known = known.and_then(|topic| topic.partition(*index)).cloned();
            let figures = match hosted {
                Hosted::Online(partition) => partition.figures(),
                Hosted::Offline => None,
            };
            if let Some(figures) = &figures {
                let partition = TopicPartition::new(topic.name.clone(), *index);
                ends.insert(partition, figures.high_watermark.0);
            }
            seen.push(Seen {
                topic: topic.name.clone(),
                index: index.to_string(),
                leads: known.as_ref().is_some_and(|known| known.leader == Some(me)),
                known,
                figures,
            });
        }
    }
    write_counts(page, node, &seen);
    write_traffic(page, &seen);
    write_logs(page, &seen);
    write_in_sync(page, &seen);
    write_topics(page, node, &seen);
    ends
}

fn write_counts(page: &mut Page, node: &Node, seen: &[Seen]) {
    let count = |counts: fn(&Seen) -> bool| seen.iter().filter(|seen| counts(seen)).count() as u64;
    let lacks = |seen: &Seen| {
        seen.led()
            .is_some_and(|it| it.isr.len() < it.replication_factor())
    };
    page.gauge(
        "kafka_server_replicamanager_partitioncount",
        "Partitions with a replica on this broker.",
        seen.len() as u64,
    );
    page.gauge(
        "kafka_server_replicamanager_leadercount",
        "Partitions that this broker leads.",
        count(|seen| seen.leads),
    );
    page.gauge(
        "kafka_server_replicamanager_offlinereplicacount",
        "Offline replicas on this broker. See the log for the cause.",
        count(|seen| seen.figures.is_none()),
    );
    page.gauge(
        "kafka_server_replicamanager_underreplicatedpartitions",
        "Under-replicated partitions led by this broker.",
        count(lacks),
    );
    page.gauge(
        "kafka_server_replicamanager_underminisrpartitioncount",
        "Partitions led by this broker whose ISR is below min.insync.replicas; they reject acks=all.",
        count(|seen| seen.spare().is_some_and(|spare| spare < 0)),
    );
    page.gauge(
        "kafka_server_replicamanager_atminisrpartitioncount",
        "Partitions led by this broker whose ISR size equals min.insync.replicas.",
        count(|seen| seen.spare() == Some(0)),
    );
    page.counter(
        "kafka_server_replicamanager_isrshrinks_total",
        "ISR shrinks in partitions led by this broker.",
        &node.metrics.in_sync_shrinks,
    );
    page.counter(
        "kafka_server_replicamanager_isrexpands_total",
        "ISR expansions in partitions led by this broker.",
        &node.metrics.in_sync_expands,
    );
}

fn write_traffic(page: &mut Page, seen: &[Seen]) {
    let mut topics: BTreeMap<&Arc<str>, TrafficThen> = BTreeMap::new();
    for (topic, figures) in seen
        .iter()
        .filter_map(|seen| Some((&seen.topic, seen.figures.as_ref()?)))
    {
        let sum = topics.entry(topic).or_default();
        *sum = sum.and(figures.traffic);
    }
    let families = [
        (
            "kafka_server_brokertopicmetrics_messagesin_total",
            "Records produced by clients.",
            Flow::RecordsIn,
        ),
        (
            "kafka_server_brokertopicmetrics_bytesin_total",
            "Bytes produced by clients.",
            Flow::BytesIn,
        ),
        (
            "kafka_server_brokertopicmetrics_bytesout_total",
            "Bytes fetched by consumers.",
            Flow::BytesOut,
        ),
        (
            "kafka_server_brokertopicmetrics_replicationbytesin_total",
            "Bytes fetched from leaders.",
            Flow::ReplicatedBytesIn,
        ),
        (
            "kafka_server_brokertopicmetrics_replicationbytesout_total",
            "Bytes fetched by followers.",
            Flow::ReplicatedBytesOut,
        ),
        (
            "kafka_server_brokertopicmetrics_totalproducerequests_total",
            "Produce requests, counted once per partition.",
            Flow::Produces,
        ),
        (
            "kafka_server_brokertopicmetrics_failedproducerequests_total",
            "Failed produce requests, counted once per partition.",
            Flow::FailedProduces,
        ),
        (
            "kafka_server_brokertopicmetrics_totalfetchrequests_total",
            "Consumer fetch requests, counted once per partition.",
            Flow::Fetches,
        ),
        (
            "kafka_server_brokertopicmetrics_failedfetchrequests_total",
            "Failed consumer fetch requests, counted once per partition.",
            Flow::FailedFetches,
        ),
    ];
    for (name, help, flow) in families {
        let mut family = page.counters(name, help);
        for (topic, traffic) in &topics {
            family.add(&[("topic", topic)], traffic.of(flow));
        }
    }
}

fn write_logs(page: &mut Page, seen: &[Seen]) {
    type Read = fn(&Figures) -> i64;
    let families: [(&'static str, &str, Read); 4] = [
        ("kafka_log_log_size", "Size of the log in bytes.", |it| {
            i64::try_from(it.bytes).unwrap_or(i64::MAX)
        }),
        ("kafka_log_log_numlogsegments", "Segments in the log.", |it| {
            it.segments as i64
        }),
        ("kafka_log_log_logstartoffset", "The log start offset.", |it| {
            it.log_start_offset.0
        }),
        ("kafka_log_log_logendoffset", "The log end offset.", |it| {
            it.log_end_offset.0
        }),
    ];
    for (name, help, read) in families {
        let mut family = page.gauges(name, help);
        for seen in seen {
            if let Some(figures) = &seen.figures {
                family.add(&seen.labels(), read(figures));
            }
        }
    }
}

fn write_in_sync(page: &mut Page, seen: &[Seen]) {
    type Read = fn(&Seen) -> Option<i64>;
    let families: [(&'static str, &str, Read); 9] = [
        (
            "kafka_cluster_partition_replicascount",
            "Replicas of the partition, reported by its leader.",
            |seen| Some(seen.led()?.replicas.len() as i64),
        ),
        (
            "kafka_cluster_partition_insyncreplicascount",
            "In-sync replicas of the partition, reported by its leader.",
            |seen| Some(seen.led()?.isr.len() as i64),
        ),
        (
            "kafka_cluster_partition_underminisr",
            "1 if the ISR is smaller than min.insync.replicas.",
            |seen| Some(i64::from(seen.spare()? < 0)),
        ),
        (
            "kafka_cluster_partition_atminisr",
            "1 if the ISR size equals min.insync.replicas.",
            |seen| Some(i64::from(seen.spare()? == 0)),
        ),
        (
            "kafka_topic_partition_leader",
            "The broker id of the partition's leader, reported by that leader.",
            |seen| Some(i64::from(seen.led()?.leader?.0)),
        ),
        (
            "kafka_topic_partition_leader_is_preferred",
            "1 if the leader is the preferred replica.",
            |seen| {
                let known = seen.led()?;
                Some(i64::from(known.leader == known.replicas.first().copied()))
            },
        ),
        (
            "kafka_topic_partition_replicas",
            "Replicas of the partition.",
            |seen| Some(seen.led()?.replicas.len() as i64),
        ),
        (
            "kafka_topic_partition_in_sync_replica",
            "In-sync replicas of the partition.",
            |seen| Some(seen.led()?.isr.len() as i64),
        ),
        (
            "kafka_topic_partition_under_replicated_partition",
            "1 if the partition is under-replicated.",
            |seen| {
                let known = seen.led()?;
                Some(i64::from(known.isr.len() < known.replication_factor()))
            },
        ),
    ];
    for (name, help, read) in families {
        let mut family = page.gauges(name, help);
        for seen in seen {
            if let Some(value) = read(seen) {
                family.add(&seen.labels(), value);
            }
        }
    }
}

fn write_topics(page: &mut Page, node: &Node, seen: &[Seen]) {
    let image = node.metadata.image();
    let led = || seen.iter().filter(|seen| seen.leads);
    // One broker speaks for a topic, so that sums over all are right.
    let mut family = page.gauges("kafka_topic_partitions", "Partitions of the topic.");
    for seen in led().filter(|seen| seen.index == "0") {
        if let Some(topic) = image.topics.by_name(&seen.topic) {
            family.add(&[("topic", &seen.topic)], topic.partition_count());
        }
    }
    type Read = fn(&Figures) -> i64;
    let families: [(&'static str, &str, Read); 2] = [
        (
            "kafka_topic_partition_current_offset",
            "The high watermark of the partition, reported by its leader.",
            |it| it.high_watermark.0,
        ),
        (
            "kafka_topic_partition_oldest_offset",
            "The log start offset of the partition, reported by its leader.",
            |it| it.log_start_offset.0,
        ),
    ];
    for (name, help, read) in families {
        let mut family = page.gauges(name, help);
        for seen in led() {
            if let Some(figures) = &seen.figures {
                family.add(&seen.labels(), read(figures));
            }
        }
    }
}
