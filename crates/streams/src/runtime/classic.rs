//! A thread in a classic group: when it joins, what it says, and what it does as the leader.
//!
//! The generation cannot rise while a member of it has not joined, so a commit counts from an assignment until the
//! thread's next join, and only the thread begins one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use client::member::{ClassicEvent, ClassicMember, MemberConfig};
use client::{Bytes, Client, ClientError, TopicPartition};

use super::group::{Change, Holdings};
use super::{Shared, topics};
use crate::assignment::protocol::{self, Host, PROTOCOL_NAME, PROTOCOL_TYPE, Subscription, Verdict};
use crate::assignment::{Member, Problem, Share, Tasks, partitions};
use crate::error::{Result, StreamsError};
use crate::processor::TaskId;

#[derive(Clone, Copy, PartialEq)]
enum Phase {
    HasToJoin,
    Joining,
    Assigned { at: Instant, is_complete: bool },
}

pub(super) struct Classic {
    pub(super) member: ClassicMember,
    shared: Arc<Shared>,
    phase: Phase,
    /// What its last join said.
    ready: Tasks,
    topic_changes: u64,
    /// A static member's first verdict may be the one from before its restart: the broker returns that without a rebalance.
    may_inherit: bool,
    has_rejected: bool,
}

impl Classic {
    pub(super) fn start(shared: &Arc<Shared>, client: Client, group_instance_id: Option<String>) -> Classic {
        let (consumer, may_inherit) = (&shared.config.consumer, group_instance_id.is_some());
        let config = MemberConfig {
            group_id: shared.config.application_id.clone(),
            group_instance_id,
            protocol_type: PROTOCOL_TYPE.to_owned(),
            session_timeout: consumer.session_timeout,
            heartbeat_interval: consumer.heartbeat_interval,
            rebalance_timeout: consumer.max_poll_interval,
        };
        let (leader, asking) = (shared.clone(), client.clone());
        let assign = move |_, members| lead(leader.clone(), asking.clone(), members);
        Classic {
            member: ClassicMember::start(client, config, assign),
            shared: shared.clone(),
            phase: Phase::HasToJoin,
            ready: Tasks::new(),
            topic_changes: 0,
            may_inherit,
            has_rejected: false,
        }
    }

    pub(super) fn hear(&mut self, event: ClassicEvent) -> Result<Option<Change>> {
        match event {
            ClassicEvent::RebalanceNeeded => self.ask_again(),
            ClassicEvent::Assigned { assignment, .. } => {
                let unreadable =
                    || StreamsError::invalid("cannot decode the assignment from the group leader");
                let verdict: Verdict = protocol::decode(&assignment).ok_or_else(unreadable)?;
                if std::mem::take(&mut self.may_inherit) && self.is_outdated(&verdict) {
                    tracing::info!(
                        "the assignment does not match this instance's topology, partitions or address; rejoining"
                    );
                    (self.phase, self.has_rejected) = (Phase::HasToJoin, true);
                    return Ok(None);
                }
                if !verdict.failure.is_empty() {
                    return Err(StreamsError::Invalid(verdict.failure));
                }
                self.check_tasks(&verdict.share)?;
                self.phase = Phase::Assigned {
                    at: Instant::now(),
                    is_complete: verdict.is_complete,
                };
                *self.shared.hosts.lock() = verdict.hosts;
                return Ok(Some(Change::Assigned(verdict.share)));
            }
            ClassicEvent::Lost => {
                self.phase = Phase::HasToJoin;
                return Ok(Some(Change::Lost));
            }
            ClassicEvent::Failed(error) => return Err(error.into()),
        }
        Ok(None)
    }

    fn is_outdated(&self, verdict: &Verdict) -> bool {
        let Shared {
            plan, config, counts, ..
        } = &*self.shared;
        let is_listed =
            |server: &String| server.is_empty() || verdict.hosts.iter().any(|host| host.server == *server);
        verdict.fingerprint != Some(partitions::fingerprint(plan, &counts.lock()))
            || !config.application_server.as_ref().is_none_or(is_listed)
    }

    /// The leader may run another topology.
    fn check_tasks(&self, share: &Share) -> Result {
        let mut all = share.active.iter().chain(&share.standby).chain(&share.warmup);
        match all.find(|task| task.subtopology >= self.shared.plan.subtopologies.len()) {
            Some(task) => Err(StreamsError::invalid(format!(
                "the group leader assigned task {task}, but this topology has no subtopology {}; stop the instances \
                 that run another topology, or choose another application.id",
                task.subtopology
            ))),
            None => Ok(()),
        }
    }

    pub(super) fn ask_again(&mut self) {
        if !self.is_joining() {
            self.phase = Phase::HasToJoin;
        }
    }

    pub(super) fn has_to_join(&self) -> bool {
        self.phase == Phase::HasToJoin
    }

    pub(super) fn is_joining(&self) -> bool {
        self.phase == Phase::Joining
    }

    pub(super) fn is_settled(&self) -> bool {
        matches!(
            self.phase,
            Phase::Assigned {
                is_complete: true,
                ..
            }
        )
    }

    fn ready(&self, holdings: &Holdings) -> Tasks {
        let acceptable = self.shared.config.acceptable_recovery_lag;
        let near = holdings.lags.iter().filter(|(_, lag)| **lag <= acceptable);
        near.map(|(task, _)| *task).collect()
    }

    /// Asks for a rebalance when its warm-ups are done, or topics have changed.
    pub(super) fn tend(&mut self, holdings: &Holdings) -> Result {
        let Phase::Assigned { at, is_complete } = self.phase else {
            return Ok(());
        };
        let (ready, warmup) = (self.ready(holdings), &holdings.share.warmup);
        let is_warm = ready.is_superset(warmup) && !self.ready.is_superset(warmup);
        // Who gives a task up asks for the next round, unless it was restarted as a static member meanwhile.
        let is_overdue = !is_complete && at.elapsed() > self.shared.config.consumer.session_timeout;
        if is_warm || is_overdue || self.topic_changes != self.shared.topic_changes.load(Ordering::Relaxed) {
            self.ask_again();
        }
        Ok(())
    }

    pub(super) fn join(&mut self, holdings: &Holdings) -> Result {
        self.ready = self.ready(holdings);
        self.topic_changes = self.shared.topic_changes.load(Ordering::Relaxed);
        let subscription = Subscription {
            process: self.shared.process_id.clone(),
            server: self.shared.config.application_server.clone().unwrap_or_default(),
            has: holdings.share.clone(),
            ready: self.ready.clone(),
            offsets: self.shared.local()?.offsets()?,
            has_rejected: Some(self.has_rejected),
        };
        self.member
            .join(vec![(PROTOCOL_NAME.to_owned(), protocol::encode(&subscription))]);
        self.phase = Phase::Joining;
        Ok(())
    }
}

type Named = Vec<(String, Bytes)>;

/// What cannot be assigned for good is told to all members, so that each ends with the reason.
async fn lead(shared: Arc<Shared>, client: Client, mut members: Named) -> Result<Named, ClientError> {
    members.sort();
    let verdicts = match assign(&shared, &client, &members).await {
        Ok(verdicts) => verdicts,
        Err(StreamsError::Client(error)) if error.is_retriable() => return Err(*error),
        Err(error) => {
            let failure = error.to_string();
            vec![
                Verdict {
                    failure,
                    ..Verdict::default()
                };
                members.len()
            ]
        }
    };
    let both = members.into_iter().zip(verdicts);
    Ok(both
        .map(|((id, _), verdict)| (id, protocol::encode(&verdict)))
        .collect())
}

async fn assign(shared: &Shared, client: &Client, members: &Named) -> Result<Vec<Verdict>> {
    let Shared { plan, config, .. } = shared;
    let counts = topics::settle(client, plan, config).await?;
    let extents = changelogs(shared, client, partitions::tasks(plan, &counts)).await;
    let mut problem = Problem {
        tasks: extents
            .iter()
            .map(|(task, it)| (*task, it.map(|(records, _)| records)))
            .collect(),
        standbys: config.standby_replicas,
        warmups_max: config.max_warmup_replicas,
        acceptable_lag: config.acceptable_recovery_lag,
        ..Problem::default()
    };
    let (mut processes, mut hosts) = (BTreeMap::new(), Vec::new());
    for (id, bytes) in members {
        let unreadable =
            || StreamsError::invalid(format!("cannot decode the subscription of group member `{id}`"));
        let said: Subscription = protocol::decode(bytes).ok_or_else(unreadable)?;
        let process = *processes.entry(said.process).or_insert_with(|| {
            problem.lags.push(BTreeMap::new());
            hosts.push(Host {
                server: said.server,
                ..Host::default()
            });
            hosts.len() - 1
        });
        let lag = |(task, offset): (&TaskId, &i64)| {
            let (_, end) = (*extents.get(task)?)?;
            Some((*task, u64::try_from(end.checked_sub(*offset)?).ok()?))
        };
        for (task, lag) in said
            .offsets
            .iter()
            .filter_map(lag)
            .chain(said.ready.iter().map(|it| (*it, 0)))
        {
            let known = problem.lags[process].entry(task).or_insert(lag);
            *known = lag.min(*known);
        }
        problem.members.push(Member {
            process,
            has: said.has,
        });
    }
    let solution = problem.solve();
    for (member, share) in problem.members.iter().zip(&solution.shares) {
        hosts[member.process].active.extend(&share.active);
        hosts[member.process]
            .standby
            .extend(share.standby.union(&share.warmup));
    }
    hosts.retain(|host| !host.server.is_empty());
    let fingerprint = Some(partitions::fingerprint(plan, &counts));
    let verdict = |share| Verdict {
        failure: String::new(),
        share,
        is_complete: solution.is_complete,
        hosts: hosts.clone(),
        fingerprint,
    };
    Ok(solution.shares.into_iter().map(verdict).collect())
}

/// Of each task that has changelogs, how many offsets they span and the sum of their ends.
async fn changelogs(
    shared: &Shared,
    client: &Client,
    tasks: Vec<TaskId>,
) -> BTreeMap<TaskId, Option<(u64, i64)>> {
    let plan = &shared.plan;
    let of = |task: &TaskId| -> Vec<TopicPartition> {
        let stores = partitions::logged(plan, task.subtopology);
        stores
            .map(|store| TopicPartition::new(plan.topic_of(store), task.partition))
            .collect()
    };
    let all: Vec<TopicPartition> = tasks.iter().flat_map(of).collect();
    // One partition without a leader must not stop all tasks: then whoever has most is nearest.
    let extents = topics::extents(client, &all).await.unwrap_or_else(|error| {
        tracing::warn!("cannot list changelog end offsets; assigning tasks without them: {error}");
        BTreeMap::new()
    });
    let sums = |task: &TaskId| {
        let each = of(task)
            .into_iter()
            .map(|it| extents.get(&it).cloned().unwrap_or(0..i64::MAX));
        let each = each.map(|extent| (extent.end.abs_diff(extent.start), extent.end));
        each.reduce(|one, other| (one.0.saturating_add(other.0), one.1.saturating_add(other.1)))
    };
    tasks.iter().map(|task| (*task, sums(task))).collect()
}
