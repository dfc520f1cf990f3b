//! What ShareFetch and ShareAcknowledge have in common: who asks, what it says of records, and whom it is to ask instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_coordinators::share_partitions::{Durable, session_refusal};
use model::acl::Operation;
use model::{BrokerId, ErrorCode, LeaderEpoch, Uuid};
use share::{Acknowledgement, Member, PartitionId, Rules, SessionError, Verdict};
use wire::Str;
use wire::messages::fetch::NodeEndpoint;

use super::guide::{Guide, Named};
use crate::dispatch::{Node, Rights};
use crate::handlers::Refusal;

/// The longest id of a member: a UUID with its dashes.
const MEMBER_ID_MAX: usize = 36;
/// The most verdicts in one request, where neighbours that fare alike are one: each takes a byte there, and 24 here.
const VERDICTS_MAX: usize = 1_000_000;

/// Who asks. The names are copied: they outlive the request.
pub(super) fn member(
    node: &Node,
    rights: &Rights,
    group: Option<&Str>,
    id: Option<&Str>,
) -> Result<Member, Refusal> {
    if !crate::handlers::share::is_enabled(node) {
        let why = "share groups are disabled in this cluster (share.version is 0)";
        return Err(Refusal::new(ErrorCode::UnsupportedVersion, why));
    }
    let group = group.filter(|group| group.len() <= coordinator::GroupConfig::MAX_GROUP_ID_BYTES);
    let group = group.ok_or_else(|| invalid("GroupId is required and must be at most 1024 bytes"))?;
    rights.on_group(Operation::Read, group)?;
    let id = id.filter(|id| (1..=MEMBER_ID_MAX).contains(&id.len()));
    let id = id.ok_or_else(|| invalid("MemberId must be 1 to 36 characters long"))?;
    Ok(Member {
        group: Arc::from(&**group),
        id: Arc::from(&**id),
    })
}

/// Says of partition after partition whether who asks may read it. The rules are asked once for those of a topic that follow
/// one another.
pub(super) fn readable(guide: &Guide) -> impl FnMut(PartitionId) -> Result<(), Refusal> {
    let mut last: Option<(Uuid, Result<(), ErrorCode>)> = None;
    move |id| {
        let allowed = match last {
            Some((topic_id, allowed)) if topic_id == id.topic_id => allowed,
            _ => guide.allows(Operation::Read, Named::Id(id.topic_id)),
        };
        last = Some((id.topic_id, allowed));
        allowed.map_err(|code| match code {
            ErrorCode::UnknownTopicId => Refusal::NOT_LEADER,
            code => code.into(),
        })
    }
}

pub(super) fn invalid(why: &str) -> Refusal {
    Refusal::new(ErrorCode::InvalidRequest, why)
}

/// What a request says of records, partition by partition.
pub(super) struct Said {
    partitions: BTreeMap<PartitionId, Result<Vec<Acknowledgement>, Refusal>>,
    /// The request says that it renews locks, which it can from version 2 on (KIP-1222).
    may_renew: bool,
    room: usize,
}

impl Said {
    pub(super) fn new(may_renew: bool) -> Said {
        Said {
            partitions: BTreeMap::new(),
            may_renew,
            room: VERDICTS_MAX,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Adds batches: the first and the last offset, and a type for all of them or one for each.
    pub(super) fn add<'r>(&mut self, id: PartitionId, batches: impl Iterator<Item = (i64, i64, &'r [i8])>) {
        let mut said = self.partitions.remove(&id).unwrap_or(Ok(Vec::new()));
        for batch in batches {
            said = said.and_then(|mut said| self.read(batch, &mut said).map(|()| said));
        }
        self.partitions.insert(id, said);
    }

    fn read(
        &mut self,
        (first, last, types): (i64, i64, &[i8]),
        said: &mut Vec<Acknowledgement>,
    ) -> Result<(), Refusal> {
        let end = last.checked_add(1).filter(|_| (0..=last).contains(&first));
        let end = end.ok_or_else(|| {
            invalid("invalid acknowledgement batch: FirstOffset must be between 0 and LastOffset")
        })?;
        let each = match types.len() {
            1 => end - first,
            count if i64::try_from(count) == Ok(end - first) => 1,
            _ => {
                return Err(invalid(
                    "AcknowledgeTypes must have one entry, or one entry per offset",
                ));
            }
        };
        let mut start = first;
        for code in types {
            let verdict = Verdict::from_code(*code).filter(|it| *it != Verdict::Renew || self.may_renew);
            let verdict = verdict.ok_or_else(|| {
                invalid("the acknowledge type must be 0 to 3, or 4 when IsRenewAck is true")
            })?;
            let offsets = start..start + each;
            start = offsets.end;
            match said.last_mut() {
                Some(last) if (last.offsets.end, last.verdict) == (offsets.start, verdict) => {
                    last.offsets.end = start
                }
                _ => {
                    let room = self.room.checked_sub(1);
                    self.room =
                        room.ok_or_else(|| invalid("too many acknowledgements; send fewer at a time"))?;
                    said.push(Acknowledgement { offsets, verdict });
                }
            }
        }
        Ok(())
    }

    /// Refuses what is said of topics that may not be read.
    pub(super) fn keep_to_rights(&mut self, guide: &Guide) {
        let mut may_read = readable(guide);
        for (id, said) in self.partitions.iter_mut().filter(|(_, said)| said.is_ok()) {
            if let Err(why) = may_read(*id) {
                *said = Err(why);
            }
        }
    }

    /// Has the share partitions take note.
    pub(super) fn note(self, node: &Node, member: &Member, rules: &Rules) -> Noted {
        let note = |(id, said): (PartitionId, Result<Vec<Acknowledgement>, Refusal>)| {
            let noted = said.and_then(|said| node.share_partitions().acknowledge((member, id), &said, rules));
            (id, noted)
        };
        Noted {
            partitions: self.partitions.into_iter().map(note).collect(),
            released: Vec::new(),
        }
    }

    /// The same in the last request of a session, which frees all else that the member holds.
    pub(super) fn note_last(self, node: &Node, member: &Member, rules: &Rules) -> Result<Noted, Refusal> {
        if !node.share_partitions().has_session(member) {
            return Err(session_refusal(SessionError::NotFound));
        }
        let mut noted = self.note(node, member, rules);
        noted.released = node.share_partitions().close(member, rules);
        Ok(noted)
    }
}

/// What became of the acknowledgements of each partition.
pub(super) type Outcomes = Vec<(PartitionId, Result<(), Refusal>)>;

/// Acknowledgements on their way to the share coordinator.
pub(super) struct Noted {
    partitions: Vec<(PartitionId, Result<Option<Durable>, Refusal>)>,
    released: Vec<Durable>,
}

impl Noted {
    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty() && self.released.is_empty()
    }

    /// Ready when all are durable, or have failed.
    pub(super) async fn outcomes(self) -> Outcomes {
        let mut outcomes = Vec::new();
        for (id, noted) in self.partitions {
            let outcome = match noted {
                Ok(Some(durable)) => durable.outcome().await,
                Ok(None) => Ok(()),
                Err(why) => Err(why),
            };
            outcomes.push((id, outcome));
        }
        for released in self.released {
            // Waited for so that whoever comes next finds the records free. Where it fails, they are freed later.
            let _ = released.outcome().await;
        }
        outcomes
    }
}

/// Puts refusals into the words of an answer, and gathers the leaders that they name (KIP-951).
pub(super) struct Directions<'g> {
    guide: &'g Guide,
    leaders: BTreeSet<BrokerId>,
}

impl<'g> Directions<'g> {
    pub(super) fn new(guide: &'g Guide) -> Directions<'g> {
        Directions {
            guide,
            leaders: BTreeSet::new(),
        }
    }

    /// The code, its text, and the leader where the client has asked the wrong one.
    pub(super) fn tell(&mut self, id: PartitionId, why: Refusal) -> (i16, Option<Str>, Option<(i32, i32)>) {
        if why.code != ErrorCode::NotLeaderOrFollower {
            return (why.code.code(), why.message, None);
        }
        let topic = Named::Id(id.topic_id);
        let code = self.guide.missing(topic, id.index);
        let leader = self.guide.leader(topic, id.index);
        self.leaders.extend(leader.map(|(leader, _)| leader));
        let plain = |(leader, epoch): (BrokerId, LeaderEpoch)| (leader.0, epoch.0);
        (code.code(), None, leader.map(plain).or(Some((-1, -1))))
    }

    pub(super) fn places(&self) -> Vec<NodeEndpoint> {
        self.guide.places(&self.leaders)
    }
}

/// The partitions of a topic that follow one another stand together.
pub(super) fn by_topic<P>(partitions: impl IntoIterator<Item = (PartitionId, P)>) -> Vec<(Uuid, Vec<P>)> {
    let mut topics: Vec<(Uuid, Vec<P>)> = Vec::new();
    for (id, partition) in partitions {
        match topics.last_mut() {
            Some((topic_id, partitions)) if *topic_id == id.topic_id => partitions.push(partition),
            _ => topics.push((id.topic_id, vec![partition])),
        }
    }
    topics
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(batches: &[(i64, i64, &[i8])], may_renew: bool) -> Result<Vec<(i64, i64, Verdict)>, ErrorCode> {
        let id = PartitionId {
            topic_id: Uuid::ZERO,
            index: 0,
        };
        let mut said = Said::new(may_renew);
        said.add(id, batches.iter().copied());
        let read = said.partitions.remove(&id).unwrap().map_err(|why| why.code)?;
        Ok(read
            .iter()
            .map(|it| (it.offsets.start, it.offsets.end, it.verdict))
            .collect())
    }

    #[test]
    fn neighbours_that_fare_alike_become_one_verdict() {
        let expected = [
            (0, 12, Verdict::Accept),
            (12, 13, Verdict::Gap),
            (13, 14, Verdict::Renew),
        ];
        assert_eq!(
            read(&[(0, 9, &[1]), (10, 13, &[1, 1, 0, 4])], true),
            Ok(expected.into())
        );
    }

    #[test]
    fn a_batch_that_makes_no_sense_is_an_invalid_request() {
        let wrong: [(i64, i64, &[i8]); 7] = [
            (5, 4, &[1]),
            (-1, 4, &[1]),
            (0, i64::MAX, &[1]),
            (0, 4, &[]),
            (0, 4, &[1, 1]),
            (0, 4, &[5]),
            (0, 4, &[4]),
        ];
        for batch in wrong {
            assert_eq!(read(&[batch], false), Err(ErrorCode::InvalidRequest), "{batch:?}");
        }
    }
}
