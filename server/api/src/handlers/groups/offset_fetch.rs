//! `OffsetFetch`: the committed offsets of a group, or of several.
//!
//! - v1: errors stand at partitions. v2: an error of the whole; null topics ask for all. v5: leader epochs.
//! - v7 (KIP-447): only stable offsets, if asked. v8 (KIP-709): several groups. v9 (KIP-848): the member that asks.
//! - v10 (KIP-848): topics by id; an unknown one is UNKNOWN_TOPIC_ID for its partitions.
//!
//! A partition without an offset is no error: the offset is -1. Nor is an unknown group. A group, and a partition of it,
//! is answered once however often it is asked for.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::vec::IntoIter;

use coordinator::{
    Answer, FetchOffsets, FetchedOffset, FetchedTopic, GroupError, Stability, TopicToFetch, UnstableOffset,
    WriteError,
};
use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, Uuid};
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::offset_fetch::{
    OffsetFetchRequest as Request, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
    OffsetFetchResponse as Response, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};

use super::{MISMATCH, code, own, own_some, submit, text};
use crate::dispatch::{
    Access, AnswerBudget, AnswerFull, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights,
};

/// The handler.
pub struct OffsetFetch;

impl Handler for OffsetFetch {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let stability = if request.require_stable {
            Stability::Required
        } else {
            Stability::Any
        };
        let mut groups = if version >= 8 {
            request.groups
        } else {
            vec![single_group(request)]
        };
        let mut seen = BTreeSet::new();
        groups.retain(|group| seen.insert(group.group_id.clone()));
        // What a consumer asks when it starts; the rest may be as much as there is.
        let is_small = groups.len() <= 1 && groups.iter().all(|group| group.topics.is_some());
        let asking = Asking {
            node: node.clone(),
            image: node.metadata.image(),
            rights: node.rights(context),
            version,
            stability,
            left: groups.into_iter(),
            answered: Vec::new(),
            budget: AnswerBudget::default(),
        };
        if is_small {
            asking.go_on()
        } else {
            Reply::Blocking(Box::new(move || asking.go_on()))
        }
    }
}

/// A request under way: its groups, which may lie on several shards, are asked one after the other, so that no more than
/// the answer and one group's offsets are in memory.
struct Asking {
    node: Arc<Node>,
    image: Arc<Image>,
    rights: Rights,
    version: i16,
    stability: Stability,
    left: IntoIter<OffsetFetchRequestGroup>,
    answered: Vec<OffsetFetchResponseGroup>,
    budget: AnswerBudget,
}

impl Asking {
    fn go_on(mut self) -> Reply<Response> {
        while let Some(group) = self.left.next() {
            let mut answer = match self.ask(&group) {
                Ok(answer) => answer,
                Err(error) => {
                    self.answered.push(refused(self.version, &group, error));
                    continue;
                }
            };
            match answer.try_recv() {
                Ok(answer) => self.take(&group, answer),
                // The group has offsets that are not committed yet.
                Err(_) => {
                    return Reply::after(answer, Keeps::Request, move |answer| {
                        self.take(&group, answer);
                        match self.left.len() {
                            0 => self.go_on(),
                            _ => Reply::Blocking(Box::new(move || self.go_on())),
                        }
                    });
                }
            }
        }
        Reply::Now(response(self.version, self.answered))
    }

    /// Asks a group's shard.
    fn ask(&self, group: &OffsetFetchRequestGroup) -> Result<oneshot::Receiver<Answer>, ErrorCode> {
        self.rights.on_group(Operation::Describe, &group.group_id)?;
        self.budget.check().map_err(AnswerFull::code)?;
        let mut seen = BTreeSet::new();
        let topics = group.topics.as_ref().map(|topics| {
            let known = topics
                .iter()
                .filter(|topic| self.name_of(topic).is_ok_and(|name| self.rights.sees_topic(name)))
                .filter_map(|topic| name_topic(&self.image, self.by_id(), topic, &mut seen));
            known.collect::<Vec<_>>()
        });
        let request = FetchOffsets {
            group: own(&group.group_id),
            member: own_some(&group.member_id).map(|member| (member, group.member_epoch)),
            topics,
            stability: self.stability,
        };
        submit(&self.node, &group.group_id, |shard, now, waiter| {
            shard.fetch(now, request, waiter)
        })
    }

    fn by_id(&self) -> bool {
        self.version >= 10
    }

    /// The name that the rules go by.
    fn name_of<'a>(&'a self, topic: &'a OffsetFetchRequestTopics) -> Result<&'a str, ErrorCode> {
        if !self.by_id() {
            return Ok(&*topic.name);
        }
        let found = self.image.topics.by_id(topic.topic_id);
        found.map(|found| &*found.name).ok_or(ErrorCode::UnknownTopicId)
    }

    fn take(&mut self, group: &OffsetFetchRequestGroup, answer: Answer) {
        let response = match answer {
            Answer::Fetch(Ok(topics)) => self.found(group, &topics),
            Answer::Fetch(Err(error)) => refused(self.version, group, fetch_code(error)),
            _ => refused(self.version, group, MISMATCH),
        };
        for topic in &response.topics {
            let texts = topic
                .partitions
                .iter()
                .filter_map(|offset| offset.metadata.as_ref());
            self.budget.take(&topic.partitions, 0);
            self.budget
                .take(std::slice::from_ref(topic), texts.map(|text| text.len()).sum());
        }
        self.answered.push(response);
    }

    fn found(&self, group: &OffsetFetchRequestGroup, topics: &[FetchedTopic]) -> OffsetFetchResponseGroup {
        let mut named: Vec<OffsetFetchResponseTopics> = match group.topics {
            Some(_) => topics.iter().map(shown).collect(),
            None => shown_as_present(&self.image, self.by_id(), topics),
        };
        named.retain(|topic| self.rights.sees_topic(&topic.name));
        let refused = group.topics.iter().flatten().filter_map(|topic| {
            let name = self.name_of(topic);
            let error = name
                .and_then(|name| self.rights.on_topic(Operation::Describe, name))
                .err()?;
            Some(refused_topic(topic, error))
        });
        OffsetFetchResponseGroup {
            group_id: group.group_id.clone(),
            topics: named.into_iter().chain(refused).collect(),
            ..OffsetFetchResponseGroup::default()
        }
    }
}

/// Before v8 the request is about one group.
fn single_group(request: Request) -> OffsetFetchRequestGroup {
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..OffsetFetchRequestTopics::default()
        });
        topics.collect()
    });
    OffsetFetchRequestGroup {
        group_id: request.group_id,
        topics,
        ..OffsetFetchRequestGroup::default()
    }
}

/// The topic as groups know it: by name, and with the id it has now, so that a topic made anew does not begin where
/// consumers of its predecessor were. `None` for an unknown id. Of its partitions, those not seen yet.
fn name_topic(
    image: &Image,
    by_id: bool,
    topic: &OffsetFetchRequestTopics,
    seen: &mut BTreeSet<(Arc<str>, i32)>,
) -> Option<TopicToFetch> {
    let found = if by_id {
        image.topics.by_id(topic.topic_id)
    } else {
        image.topics.by_name(&topic.name)
    };
    let (name, topic_id) = match found {
        Some(found) => (Arc::clone(&found.name), found.id),
        None if by_id => return None,
        // Offsets may be there without a topic, as Apache Kafka has it.
        None => (own(&topic.name), Uuid::ZERO),
    };
    let partitions = topic.partition_indexes.iter().copied();
    Some(TopicToFetch {
        partitions: partitions
            .filter(|partition| seen.insert((Arc::clone(&name), *partition)))
            .collect(),
        topic: name,
        topic_id,
    })
}

fn shown(topic: &FetchedTopic) -> OffsetFetchResponseTopics {
    OffsetFetchResponseTopics {
        name: text(&topic.topic),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(given).collect(),
    }
}

/// All topics of a group: without what was committed for an earlier topic of the same name; by id also without those that
/// are gone, which have none.
fn shown_as_present(image: &Image, by_id: bool, topics: &[FetchedTopic]) -> Vec<OffsetFetchResponseTopics> {
    let of_present = |topic: &FetchedTopic| {
        let Some(present) = image.topics.by_name(&topic.topic) else {
            return (!by_id).then(|| shown(topic));
        };
        let offsets = topic
            .partitions
            .iter()
            .filter(|fetched| is_of(present.id, fetched));
        let partitions: Vec<_> = offsets.map(given).collect();
        (!partitions.is_empty()).then(|| OffsetFetchResponseTopics {
            name: text(&topic.topic),
            topic_id: present.id,
            partitions,
        })
    };
    topics.iter().filter_map(of_present).collect()
}

/// Whether an offset was committed for this topic, and not for an earlier one of its name. Zero is no claim.
fn is_of(topic_id: Uuid, fetched: &FetchedOffset) -> bool {
    match &fetched.result {
        Ok(Some(given)) => given.topic_id.is_zero() || given.topic_id == topic_id,
        Ok(None) | Err(UnstableOffset) => true,
    }
}

fn given(fetched: &FetchedOffset) -> OffsetFetchResponsePartitions {
    let none = OffsetFetchResponsePartitions {
        partition_index: fetched.partition,
        committed_offset: -1,
        ..OffsetFetchResponsePartitions::default()
    };
    match &fetched.result {
        Ok(Some(given)) => OffsetFetchResponsePartitions {
            committed_offset: given.offset,
            committed_leader_epoch: given.leader_epoch.unwrap_or(-1),
            metadata: Some(Str::from(&*given.metadata)),
            ..none
        },
        Ok(None) => none,
        Err(UnstableOffset) => OffsetFetchResponsePartitions {
            error_code: ErrorCode::UnstableOffsetCommit.code(),
            ..none
        },
    }
}

/// Older consumers know no COORDINATOR_NOT_AVAILABLE here; NOT_COORDINATOR makes all of them look again.
fn fetch_code(error: GroupError) -> ErrorCode {
    match error {
        GroupError::Write(WriteError::TimedOut | WriteError::NotEnoughReplicas) => ErrorCode::NotCoordinator,
        other => code(other),
    }
}

/// An error of the whole group; in v1, which has no place for it, of each of its partitions.
fn refused(version: i16, group: &OffsetFetchRequestGroup, error: ErrorCode) -> OffsetFetchResponseGroup {
    let topics = group.topics.iter().flatten().filter(|_| version < 2);
    OffsetFetchResponseGroup {
        group_id: group.group_id.clone(),
        topics: topics.map(|topic| refused_topic(topic, error)).collect(),
        error_code: error.code(),
    }
}

fn refused_topic(topic: &OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = topic
        .partition_indexes
        .iter()
        .map(|&partition_index| OffsetFetchResponsePartitions {
            partition_index,
            committed_offset: -1,
            error_code: error.code(),
            ..OffsetFetchResponsePartitions::default()
        });
    OffsetFetchResponseTopics {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

fn response(version: i16, mut groups: Vec<OffsetFetchResponseGroup>) -> Response {
    if version >= 8 {
        return Response {
            groups,
            ..Response::default()
        };
    }
    let group = groups.pop().unwrap_or_default();
    let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| OffsetFetchResponsePartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata,
                error_code: partition.error_code,
            })
            .collect(),
    });
    Response {
        topics: topics.collect(),
        error_code: group.error_code,
        ..Response::default()
    }
}

#[cfg(test)]
mod tests {
    use coordinator::GivenOffset;
    use metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::TopicRecord;

    use super::*;

    fn image(topic_id: Uuid) -> Image {
        let mut image = Image::default();
        let name = "t".into();
        let record = MetadataRecord::Topic(TopicRecord { name, topic_id });
        image.apply(&record, &mut Delta::default()).unwrap();
        image
    }

    // A commit may come in when its topic is deleted already, or a shard may have been loading then.
    #[test]
    fn a_topic_made_anew_does_not_begin_where_consumers_of_its_predecessor_were() {
        let (old, new) = (Uuid([1; 16]), Uuid([2; 16]));
        let by_name = OffsetFetchRequestTopics {
            name: "t".into(),
            partition_indexes: vec![0],
            ..OffsetFetchRequestTopics::default()
        };
        let asked = name_topic(&image(new), false, &by_name, &mut BTreeSet::new()).unwrap();
        assert_eq!(asked.topic_id, new, "the group compares it with what is kept");

        let kept = |topic_id| FetchedTopic {
            topic: "t".into(),
            topic_id: Uuid::ZERO,
            partitions: vec![FetchedOffset {
                partition: 0,
                result: Ok(Some(GivenOffset {
                    offset: 5,
                    leader_epoch: None,
                    metadata: "".into(),
                    topic_id,
                })),
            }],
        };
        for by_id in [false, true] {
            let shown = |topic_id| shown_as_present(&image(new), by_id, &[kept(topic_id)]).len();
            assert_eq!((shown(old), shown(new), shown(Uuid::ZERO)), (0, 1, 1));
        }
    }
}
