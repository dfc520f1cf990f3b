//! The requests of members, brought to their group.

use std::sync::Arc;

use super::GroupShard;
use super::recorded::Recorded;
use super::room::seat_bytes;
use crate::config::GroupConfig;
use crate::consumer::ConsumerGroup;
use crate::error::GroupError;
use crate::group::Group;
use crate::group_type::GroupType;
use crate::ledger::LedgerGroup;
use crate::record::{GroupMetadata, Record};
use crate::request::{Answer, Heartbeat, JoinGroup, JoinRefused, LeaveGroup, LeftMember, SyncGroup};
use crate::step::{Completion, Context, Decision, Step};
use crate::time::Now;

impl<T> GroupShard<T> {
    /// Decides on a JoinGroup.
    pub fn join(&mut self, now: Now, request: JoinGroup, token: T) -> Step<T> {
        let decision = self.decide_join(now, request, token);
        self.depart(now, decision)
    }

    fn decide_join(&mut self, now: Now, mut request: JoinGroup, token: T) -> Decision<T> {
        if let Err(error) = self.judge_join(&request) {
            return refuse_join(token, error, &request.member);
        }
        let mut names = std::collections::BTreeSet::new();
        request
            .protocols
            .retain(|protocol| names.insert(Arc::clone(&protocol.name)));
        if self
            .consumers
            .get(&request.group)
            .is_some_and(|group| group.members() > 0)
        {
            return self.ask_consumers(now, &request.group, token, |group, context| {
                Answer::Join(
                    group
                        .classic_join(context, &request)
                        .map_err(|error| JoinRefused {
                            error,
                            member: match error {
                                GroupError::MemberIdRequired => request.new_member.clone(),
                                _ => Arc::default(),
                            },
                        }),
                )
            });
        }
        if self.room.get(&request.group).is_none() {
            return self.join_from_outside(now, request, token);
        }
        let mut decision = Decision::new();
        let id = Arc::clone(&request.group);
        self.with_group(now, &id, &mut decision, |group, context| {
            group.join(context, request, token)
        });
        decision
    }

    /// Brings a request of the classic protocol to a consumer group that is known to be there.
    fn ask_consumers(
        &mut self,
        now: Now,
        id: &Arc<str>,
        token: T,
        act: impl FnOnce(&mut ConsumerGroup, &mut Context<'_, T>) -> Answer,
    ) -> Decision<T> {
        let mut decision = Decision::new();
        let answer = self.with_consumers(now, id, &mut decision, act);
        self.tell(id, token, answer.expect("the group was there"), &mut decision);
        decision
    }

    fn judge_join(&self, request: &JoinGroup) -> Result<(), GroupError> {
        check_name(&request.group)?;
        let protocols = request.protocols.iter().map(|protocol| &protocol.name);
        let names = protocols.chain([
            &request.client_id,
            &request.member,
            &request.new_member,
            &request.protocol_type,
        ]);
        let too_long = |name: &Arc<str>| name.len() > GroupConfig::MAX_NAME_BYTES;
        if names.chain(&request.instance).any(too_long) {
            return Err(GroupError::NameTooLong);
        }
        let allowed = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if allowed.contains(&request.session_timeout_ms) {
            Ok(())
        } else {
            Err(GroupError::InvalidSessionTimeout)
        }
    }

    /// A JoinGroup to a group that nobody is in, or that does not exist.
    fn join_from_outside(&mut self, now: Now, request: JoinGroup, token: T) -> Decision<T> {
        let recorded = self.recorded(&request.group);
        // A share group has state elsewhere, which only its deletion removes.
        if recorded.is_some_and(|group| group.members() > 0 || group.group_type() == GroupType::Share) {
            return refuse_join(token, GroupError::InconsistentProtocol, &Arc::default());
        }
        let entry = self.ledger.group(&request.group);
        if !request.member.is_empty() {
            return refuse_join(token, GroupError::UnknownMember, &request.member);
        }
        let id = Arc::clone(&request.group);
        // Members that the ledger has and the room has not went into a consumer group, by a write that is under way.
        let classic = entry.and_then(|entry| entry.classic.as_ref());
        let mut group = match classic.filter(|metadata| metadata.members.is_empty()) {
            Some(metadata) => Group::restore(Arc::clone(&id), metadata, now),
            None => Group::new(Arc::clone(&id), now),
        };
        let founding = founding_records(&id, entry, recorded, now);
        let mut decision = Decision::new();
        let free_bytes = self.free_bytes().saturating_sub(seat_bytes(&id));
        let context = &mut decision.context(now, &self.config, free_bytes);
        group.join(context, request, token);
        if group.is_deserted() {
            return decision;
        }
        if !founding.is_empty() {
            // Who has to come back is answered when there is a group to come back to.
            let answer = decision.answers.pop_if(|_| group.generation == 0);
            decision.write(id, founding, Completion::Founded { answer });
        }
        self.room.insert(group);
        decision
    }

    /// Decides on a SyncGroup.
    pub fn sync(&mut self, now: Now, request: SyncGroup, token: T) -> Step<T> {
        let decision = self.decide_sync(now, request, token);
        self.depart(now, decision)
    }

    fn decide_sync(&mut self, now: Now, request: SyncGroup, token: T) -> Decision<T> {
        if let Err(error) = check_name(&request.group) {
            return Decision::answered(token, Answer::Sync(Err(error)));
        }
        if self.consumers.get(&request.group).is_some() {
            return self.ask_consumers(now, &request.group, token, |group, context| {
                Answer::Sync(group.classic_sync(context, &request))
            });
        }
        if self.room.get(&request.group).is_none() {
            return Decision::answered(token, Answer::Sync(Err(GroupError::UnknownMember)));
        }
        let mut decision = Decision::new();
        let id = Arc::clone(&request.group);
        self.with_group(now, &id, &mut decision, |group, context| {
            group.sync(context, request, token)
        });
        decision
    }

    /// Decides on a heartbeat.
    pub fn heartbeat(&mut self, now: Now, request: &Heartbeat) -> Result<(), GroupError> {
        check_name(&request.group)?;
        let of_consumers =
            self.with_consumers(now, &request.group, &mut Decision::new(), |group, context| {
                group.classic_heartbeat(context, request)
            });
        if let Some(result) = of_consumers {
            return result;
        }
        let group = self
            .room
            .get_mut(&request.group)
            .ok_or(GroupError::UnknownMember)?;
        // A session only ever moves on: the alarm may come early, never late.
        group.heartbeat(now, request)
    }

    /// Decides on a LeaveGroup. The leave of the last member is answered when the log has it.
    pub fn leave(&mut self, now: Now, request: LeaveGroup, token: T) -> Step<T> {
        let decision = self.decide_leave(now, request, token);
        self.depart(now, decision)
    }

    fn decide_leave(&mut self, now: Now, request: LeaveGroup, token: T) -> Decision<T> {
        if let Err(error) = check_name(&request.group) {
            return Decision::answered(token, Answer::Leave(Err(error)));
        }
        if self.consumers.get(&request.group).is_some() {
            return self.ask_consumers(now, &request.group, token, |group, context| {
                Answer::Leave(Ok(group.remove(context, request.members)))
            });
        }
        if self.room.get(&request.group).is_none() {
            let unknown = request.members.into_iter().map(|leaving| LeftMember {
                member: leaving.member,
                instance: leaving.instance,
                result: Err(GroupError::UnknownMember),
            });
            return Decision::answered(token, Answer::Leave(Ok(unknown.collect())));
        }
        let mut decision = Decision::new();
        let left = self.with_group(now, &request.group, &mut decision, |group, context| {
            group.leave(context, request.members)
        });
        let reply = (token, Answer::Leave(Ok(left)));
        let deserted = decision
            .writes
            .iter_mut()
            .find_map(|write| match &mut write.completion {
                Completion::Deserted { answer } => Some(answer),
                _ => None,
            });
        match deserted {
            Some(answer) => *answer = Some(reply),
            None => decision.answers.push(reply),
        }
        decision
    }
}

fn refuse_join<T>(token: T, error: GroupError, member: &Arc<str>) -> Decision<T> {
    let member = Arc::clone(member);
    Decision::answered(token, Answer::Join(Err(JoinRefused { error, member })))
}

/// A group's name has 1 to 1024 bytes (bad input, row 43).
pub(super) fn check_name(group: &str) -> Result<(), GroupError> {
    if group.is_empty() || group.len() > GroupConfig::MAX_GROUP_ID_BYTES {
        return Err(GroupError::InvalidGroupId);
    }
    Ok(())
}

/// What makes a group in the log: the end of the deserted group of another protocol, if there was one, and a first,
/// empty generation.
fn founding_records(
    id: &Arc<str>,
    entry: Option<&LedgerGroup>,
    recorded: Option<&dyn Recorded>,
    now: Now,
) -> Vec<Record> {
    let mut records = Vec::new();
    if let Some(recorded) = recorded {
        records.extend(recorded.tombstones());
    } else if entry.is_some() {
        return records; // Known, if only by its offsets.
    }
    let metadata = GroupMetadata {
        protocol_type: None,
        generation: 0,
        protocol: None,
        leader: None,
        state_since_ms: Some(now.wall_ms),
        members: Vec::new(),
    };
    records.push(Record::Group {
        group: Arc::clone(id),
        metadata: Some(metadata),
    });
    records
}
