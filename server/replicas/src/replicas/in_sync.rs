//! The in-sync sets of the partitions that are led here: who is late is looked for, and changes are proposed to the
//! controller.
//!
//! One AlterPartition is under way at a time; what gathers meanwhile goes into the next. What is proposed is decided when the
//! request leaves, by where the followers are then.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use broker_runtime::clock::steady_ms;
use broker_runtime::metrics::Metrics;
use model::{BrokerEpoch, BrokerId, ErrorCode, Offset, Uuid};
use replication::{AskAgain, InSyncProposal, ProposalAnswer, lag_look_interval_ms};
use wire::messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionRequestPartitionData, AlterPartitionRequestTopicData,
    AlterPartitionResponse, BrokerState,
};

use super::Replicas;
use super::log_summary::Burst;
use super::partition::HostedPartition;
use super::timers::AtStop;
use super::waiting::{Wakes, wake};

/// Called with what the controller answers, once; `None` when nobody can tell whether it heard.
pub type AlterPartitionAnswered = Box<dyn FnOnce(Option<AlterPartitionResponse>) + Send>;

/// Sends a request to the active controller. Must not wait.
pub type AskController = Arc<dyn Fn(AlterPartitionRequest, AlterPartitionAnswered) + Send + Sync>;

/// When a proposal that was refused or not answered is looked at again.
const RETRY_MS: i64 = 500;

/// The ISR shrinks within this time are one burst in the log.
const SHRINK_BURST_MS: i64 = 1000;

/// The partitions whose in-sync sets should change.
#[derive(Default)]
pub(super) struct InSyncChanges {
    waiting: BTreeMap<(Uuid, i32), Arc<HostedPartition>>,
    is_asking: bool,
    shrinks: Burst,
}

/// What was proposed for a partition.
type Made = (Arc<HostedPartition>, InSyncProposal);

impl Replicas {
    /// Looks for late followers from now on, if some lack something and nobody looks yet.
    pub(super) fn watch_lag(self: &Arc<Self>, partition: &Arc<HostedPartition>) {
        if partition.begins_lag_watch() {
            self.look_for_late_followers(partition.clone());
        }
    }

    /// Looks for followers that are late, now and as long as somebody lacks something.
    fn look_for_late_followers(self: &Arc<Self>, partition: Arc<HostedPartition>) {
        let lag_max_ms = self.config.replication.lag_time_max_ms;
        let mut woken = Wakes::new();
        let goes_on = partition.look_for_late_followers(steady_ms(), lag_max_ms, &mut woken);
        wake(woken);
        if goes_on {
            let next_ms = steady_ms().saturating_add(lag_look_interval_ms(lag_max_ms));
            let (replicas, again) = (self.clone(), partition.clone());
            let look = Box::new(move || replicas.look_for_late_followers(again));
            self.timers().add(next_ms, AtStop::Wait, look);
        }
        self.propose_if_wanted(&partition);
    }

    /// Has the in-sync set of a partition changed if it should be another one.
    pub(super) fn propose_if_wanted(self: &Arc<Self>, partition: &Arc<HostedPartition>) {
        if partition.with(|replica, _| replica.wants_in_sync_change()) == Some(true) {
            let key = partition.key();
            self.in_sync_changes.lock().waiting.insert(key, partition.clone());
            self.ask_for_changes();
        }
    }

    fn ask_for_changes(self: &Arc<Self>) {
        loop {
            let waiting = {
                let mut changes = self.in_sync_changes.lock();
                if changes.is_asking || changes.waiting.is_empty() || self.is_stopping() {
                    return;
                }
                changes.is_asking = true;
                std::mem::take(&mut changes.waiting)
            };
            let proposed = waiting.into_values().filter_map(|partition| {
                let proposal = partition.with(|replica, _| {
                    let late = replica.late_followers();
                    let proposal = replica.propose_in_sync()?;
                    self.count_change(replica.in_sync_count(), proposal.in_sync.len());
                    Some((proposal, late, replica.log().log_end_offset()))
                });
                let (proposal, late, end) = proposal.flatten()?;
                if !late.is_empty() {
                    self.log_shrink(&partition, &proposal, &late, end);
                }
                Some((partition, proposal))
            });
            let made: Vec<Made> = proposed.collect();
            if !made.is_empty() {
                let request = self.alter_partition(&made);
                let replicas = self.clone();
                (self.ask_controller)(
                    request,
                    Box::new(move |answer| replicas.answered(made, answer.as_ref())),
                );
                return;
            }
            self.in_sync_changes.lock().is_asking = false;
        }
    }

    /// Logs why this leader requests a smaller ISR. `end` is its log end offset.
    fn log_shrink(
        self: &Arc<Self>,
        partition: &HostedPartition,
        proposal: &InSyncProposal,
        late: &[(BrokerId, Option<Offset>)],
        end: Offset,
    ) {
        let (name, lag_max_ms) = (
            partition.topic_partition(),
            self.config.replication.lag_time_max_ms,
        );
        let (is_first, is_detailed) = {
            let mut changes = self.in_sync_changes.lock();
            (changes.shrinks.is_empty(), changes.shrinks.admits(name))
        };
        if is_first {
            let replicas = self.clone();
            let summarise = Box::new(move || replicas.log_other_shrinks());
            let at_ms = steady_ms().saturating_add(SHRINK_BURST_MS);
            self.timers().add(at_ms, AtStop::Wait, summarise);
        }
        let isr: Vec<String> = proposal.in_sync.iter().map(|(id, _)| id.to_string()).collect();
        let lag = |&(id, reached): &(BrokerId, Option<Offset>)| match reached {
            Some(at) => format!("replica {id} (offset {at}, lag {})", end.0.saturating_sub(at.0)),
            None => format!("replica {id} (no fetch in this leader epoch)"),
        };
        let late: Vec<String> = late.iter().map(lag).collect();
        let line = format!(
            "{name}: requesting ISR shrink to [{}], leader epoch {}: {} not caught up for {lag_max_ms} ms \
             (replica.lag.time.max.ms)",
            isr.join(","),
            proposal.leader_epoch,
            late.join(" and ")
        );
        match is_detailed {
            true => tracing::warn!(
                event = "isr_shrink_requested",
                topic = &*name.topic,
                partition = name.partition,
                leader_epoch = proposal.leader_epoch.0,
                "{line}"
            ),
            false => tracing::debug!("{line}"),
        }
    }

    fn log_other_shrinks(&self) {
        let shrinks = std::mem::take(&mut self.in_sync_changes.lock().shrinks);
        if let Some(rest) = shrinks.rest() {
            tracing::warn!(
                event = "isr_shrink_summary",
                count = rest.count(),
                "also requested an ISR shrink for {rest}: followers not caught up for {} ms \
                 (replica.lag.time.max.ms)",
                self.config.replication.lag_time_max_ms
            );
        }
    }

    fn count_change(&self, before: usize, after: usize) {
        let metrics = &self.metrics;
        match after.cmp(&before) {
            Ordering::Less => Metrics::add(&metrics.in_sync_shrinks, 1),
            Ordering::Greater => Metrics::add(&metrics.in_sync_expands, 1),
            Ordering::Equal => {}
        }
    }

    fn alter_partition(&self, made: &[Made]) -> AlterPartitionRequest {
        let mut topics: Vec<AlterPartitionRequestTopicData> = Vec::new();
        for (partition, proposal) in made {
            let data = partition_data(partition.topic_partition().partition, proposal);
            match topics.last_mut() {
                Some(topic) if topic.topic_id == partition.topic_id() => topic.partitions.push(data),
                _ => topics.push(AlterPartitionRequestTopicData {
                    topic_id: partition.topic_id(),
                    partitions: vec![data],
                }),
            }
        }
        AlterPartitionRequest {
            broker_id: self.config.node_id.0,
            broker_epoch: self.broker_epoch().map_or(-1, |epoch| epoch.0),
            topics,
        }
    }

    fn answered(self: &Arc<Self>, made: Vec<Made>, response: Option<&AlterPartitionResponse>) {
        let mut later = Vec::new();
        for (partition, proposal) in made {
            let answer = answer_for(&partition, response);
            let again = partition.with(|replica, woken| replica.proposal_answered(&proposal, answer, woken));
            if again == Some(AskAgain::Later) {
                later.push(partition);
            } else {
                // If the response changed nothing, no metadata follows, and a fetch session does not read an idle partition.
                self.propose_if_wanted(&partition);
            }
        }
        if !later.is_empty() {
            let replicas = self.clone();
            let resume = Box::new(move || {
                for partition in later {
                    partition.with(|replica, _| replica.resume_proposals());
                    replicas.propose_if_wanted(&partition);
                }
            });
            let at_ms = steady_ms().saturating_add(RETRY_MS);
            self.timers().add(at_ms, AtStop::Wait, resume);
        }
        self.in_sync_changes.lock().is_asking = false;
        self.ask_for_changes();
    }
}

fn partition_data(index: i32, proposal: &InSyncProposal) -> AlterPartitionRequestPartitionData {
    let epoch_of = |epoch: Option<BrokerEpoch>| epoch.map_or(-1, |epoch| epoch.0);
    let members = proposal.in_sync.iter();
    AlterPartitionRequestPartitionData {
        partition_index: index,
        leader_epoch: proposal.leader_epoch.0,
        new_isr: members.clone().map(|(id, _)| id.0).collect(),
        new_isr_with_epochs: members
            .map(|(id, epoch)| BrokerState {
                broker_id: id.0,
                broker_epoch: epoch_of(*epoch),
            })
            .collect(),
        // A leader that has yet to recover proposes nothing.
        leader_recovery_state: 0,
        partition_epoch: proposal.partition_epoch,
    }
}

/// What the answer says of one partition. An error of the whole request says nothing of it.
fn answer_for(partition: &HostedPartition, response: Option<&AlterPartitionResponse>) -> ProposalAnswer {
    let index = partition.topic_partition().partition;
    let answered = response
        .filter(|response| response.error_code == 0)
        .into_iter()
        .flat_map(|response| &response.topics)
        .filter(|topic| topic.topic_id == partition.topic_id())
        .flat_map(|topic| &topic.partitions)
        .find(|answered| answered.partition_index == index);
    answered.map_or(ProposalAnswer::Unknown, |answered| {
        let code = ErrorCode::from_code(answered.error_code).unwrap_or(ErrorCode::UnknownServerError);
        ProposalAnswer::new(code, answered.partition_epoch)
    })
}
