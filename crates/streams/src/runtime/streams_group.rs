//! A thread in a streams group (KIP-1071): the broker is told the topology, and assigns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::member::{self, StatusCode, StreamsEvent, StreamsMember, StreamsMemberConfig};
use client::{Client, TopicPartition};

use super::group::{Change, Holdings};
use super::{Shared, topics};
use crate::assignment::protocol::Host;
use crate::assignment::{Share, Tasks, partitions};
use crate::error::{Result, StreamsError};
use crate::processor::TaskId;

/// How often the member is given the places of the stores.
const OFFSETS_EVERY: Duration = Duration::from_secs(1);

pub(super) struct StreamsGroup {
    pub(super) member: StreamsMember,
    shared: Arc<Shared>,
    is_assigned: bool,
    /// What keeps the broker from assigning, and since when.
    obstacles: BTreeMap<StatusCode, (String, Instant)>,
    offsets_told: Option<Instant>,
}

impl StreamsGroup {
    pub(super) fn start(
        shared: &Arc<Shared>,
        client: Client,
        group_instance_id: Option<String>,
    ) -> StreamsGroup {
        let config = &shared.config;
        let endpoint = config.endpoint().map(|(host, port)| member::Endpoint {
            host: host.to_owned(),
            port,
        });
        let said = StreamsMemberConfig {
            endpoint,
            group_instance_id,
            rack: config.client.client_rack.clone(),
            rebalance_timeout: config.consumer.max_poll_interval,
            ..StreamsMemberConfig::new(&config.application_id, &shared.process_id, topology(shared))
        };
        if config.standby_replicas > 0 {
            tracing::warn!(
                "num.standby.replicas has no effect; set the group configuration \
                 streams.num.standby.replicas"
            );
        }
        StreamsGroup {
            member: StreamsMember::start(client, said),
            shared: shared.clone(),
            is_assigned: false,
            obstacles: BTreeMap::new(),
            offsets_told: None,
        }
    }

    pub(super) fn hear(&mut self, event: StreamsEvent) -> Result<Option<Change>> {
        match event {
            StreamsEvent::Assigned {
                active,
                standby,
                warmup,
                partitions_by_endpoint,
                ..
            } => {
                let host = |(endpoint, has): (member::Endpoint, member::EndpointPartitions)| Host {
                    server: format!("{}:{}", endpoint.host, endpoint.port),
                    active: self.readers(&has.active),
                    standby: self.readers(&has.standby),
                };
                *self.shared.hosts.lock() = partitions_by_endpoint.into_iter().map(host).collect();
                self.is_assigned = true;
                return Ok(Some(Change::Assigned(Share {
                    active: self.ours(&active)?,
                    standby: self.ours(&standby)?,
                    warmup: self.ours(&warmup)?,
                })));
            }
            StreamsEvent::Status(code, words) => self.note(code, words)?,
            StreamsEvent::StatusEnded(code) => drop(self.obstacles.remove(&code)),
            StreamsEvent::Lost => {
                self.is_assigned = false;
                return Ok(Some(Change::Lost));
            }
            StreamsEvent::Failed(error) => return Err(error.into()),
        }
        Ok(None)
    }

    fn note(&mut self, code: StatusCode, words: String) -> Result {
        let remedy = match code {
            StatusCode::IncorrectlyPartitionedTopics => "repartition them, or reset the application",
            StatusCode::ShutdownApplication => {
                "another instance requested an application shutdown: see its log"
            }
            StatusCode::StaleTopology | StatusCode::Other(_) => {
                tracing::warn!("streams group status: {words}");
                return Ok(());
            }
            StatusCode::MissingSourceTopics
            | StatusCode::MissingInternalTopics
            | StatusCode::AssignmentDelayed => {
                tracing::info!("waiting for an assignment: {words}");
                self.obstacles
                    .entry(code)
                    .or_insert((String::new(), Instant::now()))
                    .0 = words;
                return Ok(());
            }
        };
        Err(StreamsError::invalid(format!(
            "streams group error: {words}; {remedy}"
        )))
    }

    fn ours(&self, tasks: &member::Tasks) -> Result<Tasks> {
        let one = |task: &member::Task| match task.subtopology.parse() {
            Ok(subtopology) if subtopology < self.shared.plan.subtopologies.len() => Ok(TaskId {
                subtopology,
                partition: task.partition,
            }),
            _ => Err(StreamsError::invalid(format!(
                "the group has subtopology `{}`, which is not in this topology; choose another \
                 application.id",
                task.subtopology
            ))),
        };
        tasks.iter().map(one).collect()
    }

    /// The tasks that read some partitions.
    fn readers(&self, partitions: &BTreeSet<TopicPartition>) -> Tasks {
        let reader = |it: &TopicPartition| {
            let mut parts = self.shared.plan.subtopologies.iter();
            let subtopology = parts.position(|part| part.sources.contains_key(&it.topic))?;
            Some(TaskId {
                subtopology,
                partition: it.partition,
            })
        };
        partitions.iter().filter_map(reader).collect()
    }

    pub(super) fn owns(&self, share: &Share) {
        let all = |tasks: &Tasks| tasks.iter().map(theirs).collect();
        self.member
            .owns(all(&share.active), all(&share.standby), all(&share.warmup));
    }

    pub(super) fn is_settled(&self) -> bool {
        self.is_assigned && self.obstacles.is_empty()
    }

    /// Gives up on topics that do not come, and says how far the stores are.
    pub(super) fn tend(&mut self, holdings: &Holdings) -> Result {
        for (code, (words, since)) in &self.obstacles {
            if *code != StatusCode::AssignmentDelayed
                && since.elapsed() > self.shared.config.client.default_api_timeout
            {
                return Err(StreamsError::invalid(format!(
                    "streams group error: {words}; create the topics, or grant the application Create on \
                     them"
                )));
            }
        }
        if self.offsets_told.is_none_or(|at| at.elapsed() >= OFFSETS_EVERY) {
            self.offsets_told = Some(Instant::now());
            let offsets = self.shared.local()?.offsets()?;
            let end = |(task, lag): (&TaskId, &u64)| {
                Some((theirs(task), offsets.get(task)?.saturating_add_unsigned(*lag)))
            };
            let ends = holdings.lags.iter().filter_map(end).collect();
            self.member.task_offsets(
                offsets.iter().map(|(task, sum)| (theirs(task), *sum)).collect(),
                ends,
            );
        }
        Ok(())
    }
}

fn theirs(task: &TaskId) -> member::Task {
    member::Task {
        subtopology: task.subtopology.to_string(),
        partition: task.partition,
    }
}

fn topology(Shared { plan, config, .. }: &Shared) -> member::Topology {
    let configs = topics::internal(plan, config);
    let internal = |name: &Arc<str>| member::InternalTopic {
        name: name.to_string(),
        partitions: plan
            .repartition_topics
            .get(name)
            .and_then(|topic| topic.partitions),
        replication_factor: config.replication_factor,
        configs: configs.get(name).into_iter().flatten().cloned().collect(),
    };
    let is_own = |name: &&Arc<str>| plan.repartition_topics.contains_key(*name);
    let mut topology = member::Topology::default();
    for (id, part) in plan.subtopologies.iter().enumerate() {
        let names = |set: &BTreeSet<Arc<str>>| set.iter().map(ToString::to_string).collect();
        topology.subtopologies.push(member::Subtopology {
            id: id.to_string(),
            source_topics: part
                .sources
                .keys()
                .filter(|it| !is_own(it))
                .map(ToString::to_string)
                .collect(),
            repartition_source_topics: part.sources.keys().filter(is_own).map(internal).collect(),
            repartition_sink_topics: part
                .sinks
                .iter()
                .filter(is_own)
                .map(ToString::to_string)
                .collect(),
            changelog_topics: partitions::logged(plan, id)
                .map(|it| internal(&plan.topic_of(it)))
                .collect(),
            copartition_groups: part.copartitions.iter().map(names).collect(),
        });
    }
    topology
}
