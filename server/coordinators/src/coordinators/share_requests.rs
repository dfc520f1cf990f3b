//! The five APIs of the share coordinator, from the sender's side. Kafka: `PersisterStateManager`'s handlers.

use std::collections::BTreeMap;

use broker_cluster::refusal::Refusal;
use coordinator::{EpochStart, PartitionId, ShareState, StateChange};
use model::{ErrorCode, Uuid};
use wire::messages::delete_share_group_state::DeleteShareGroupStateRequest;
use wire::messages::initialize_share_group_state::InitializeShareGroupStateRequest;
use wire::messages::read_share_group_state::ReadShareGroupStateRequest;
use wire::messages::read_share_group_state_summary::ReadShareGroupStateSummaryRequest;
use wire::messages::write_share_group_state::{WriteShareGroupStateRequest, WriteStateResult};
use wire::messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize,
    read_share_group_state as read, read_share_group_state_summary as summary,
    write_share_group_state as write,
};
use wire::{Request, Str};

/// What became of each share partition of a group.
pub type Told<T> = BTreeMap<PartitionId, Result<T, Refusal>>;

/// A request to the share coordinator.
pub trait StateApi: Request<Response: Send> + Send + 'static {
    /// What the request says about each share partition.
    type Asked: Send + Sync;
    /// What the response says about each. The default is that of a share partition without state.
    type Answered: Default + Send;

    /// The request for these share partitions, which are sorted.
    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self;

    /// The results in a response.
    fn told(response: Self::Response) -> Told<Self::Answered>;
}

impl StateApi for ReadShareGroupStateRequest {
    /// The leader's epoch, and where the newest epochs begin in its log.
    type Asked = (i32, Vec<EpochStart>);
    type Answered = ShareState;

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self {
        let partition = |partition, (leader_epoch, epoch_starts): &Self::Asked| read::PartitionData {
            partition,
            leader_epoch: *leader_epoch,
            epoch_starts: epoch_starts.clone(),
        };
        let topic = |topic_id, partitions| read::ReadStateData { topic_id, partitions };
        Self {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Self::Response) -> Told<ShareState> {
        let mut told = Told::new();
        for topic in response.results {
            for it in topic.partitions {
                let state = ShareState {
                    state_epoch: it.state_epoch,
                    start_offset: it.start_offset,
                    batches: it.state_batches,
                    group_log_end: it.group_log_end,
                    ..ShareState::default()
                };
                let answer = from_fields(it.error_code, it.error_message, state);
                told.insert((topic.topic_id, it.partition), answer);
            }
        }
        told
    }
}

impl StateApi for WriteShareGroupStateRequest {
    /// The change, and the `group_log_end` of the state that the leader has read.
    type Asked = (StateChange, i64);
    type Answered = ();

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self {
        let partition = |partition, (change, group_log_end): &Self::Asked| write::PartitionData {
            partition,
            state_epoch: change.state_epoch,
            leader_epoch: change.leader_epoch,
            start_offset: change.start_offset,
            delivery_complete_count: change.delivery_complete_count,
            state_batches: change.batches.clone(),
            group_log_end: *group_log_end,
        };
        let topic = |topic_id, partitions| write::WriteStateData { topic_id, partitions };
        Self {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Self::Response) -> Told<()> {
        from_results(response.results)
    }
}

impl StateApi for ReadShareGroupStateSummaryRequest {
    type Asked = ();
    type Answered = ShareState;

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self {
        let partition = |partition, _| summary::PartitionData {
            partition,
            ..summary::PartitionData::default()
        };
        let topic = |topic_id, partitions| summary::ReadStateSummaryData { topic_id, partitions };
        Self {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Self::Response) -> Told<ShareState> {
        let mut told = Told::new();
        for topic in response.results {
            for it in topic.partitions {
                let state = ShareState {
                    state_epoch: it.state_epoch,
                    leader_epoch: it.leader_epoch,
                    start_offset: it.start_offset,
                    delivery_complete_count: it.delivery_complete_count,
                    ..ShareState::default()
                };
                let answer = from_fields(it.error_code, it.error_message, state);
                told.insert((topic.topic_id, it.partition), answer);
            }
        }
        told
    }
}

impl StateApi for InitializeShareGroupStateRequest {
    /// The epoch of the state, its start offset, and where the group's log ends.
    type Asked = (i32, i64, i64);
    type Answered = ();

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self {
        let partition = |partition, &(state_epoch, start_offset, group_log_end): &Self::Asked| {
            initialize::PartitionData {
                group_log_end,
                partition,
                state_epoch,
                start_offset,
            }
        };
        let topic = |topic_id, partitions| initialize::InitializeStateData { topic_id, partitions };
        Self {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Self::Response) -> Told<()> {
        from_results(response.results)
    }
}

impl StateApi for DeleteShareGroupStateRequest {
    /// Where the group's log ends.
    type Asked = i64;
    type Answered = ();

    fn request(group_id: Str, asked: &[(PartitionId, &Self::Asked)]) -> Self {
        let partition = |partition, &group_log_end: &i64| delete::PartitionData {
            partition,
            group_log_end,
        };
        let topic = |topic_id, partitions| delete::DeleteStateData { topic_id, partitions };
        Self {
            group_id,
            topics: nest(asked.iter().copied(), partition, topic),
        }
    }

    fn told(response: Self::Response) -> Told<()> {
        from_results(response.results)
    }
}

/// Elements of a message, topic by topic, of partitions that come in order.
pub fn nest<A, P, T>(
    all: impl IntoIterator<Item = (PartitionId, A)>,
    mut partition: impl FnMut(i32, A) -> P,
    topic: impl Fn(Uuid, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: Vec<(Uuid, Vec<P>)> = Vec::new();
    for ((id, index), said) in all {
        match topics.last_mut() {
            Some((last, partitions)) if *last == id => partitions.push(partition(index, said)),
            _ => topics.push((id, vec![partition(index, said)])),
        }
    }
    topics
        .into_iter()
        .map(|(id, partitions)| topic(id, partitions))
        .collect()
}

/// The result that an error code and a message stand for.
pub fn from_fields<T>(code: i16, message: Option<Str>, said: T) -> Result<T, Refusal> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(said),
        code => Err(Refusal { code, message }),
    }
}

fn from_results(results: Vec<WriteStateResult>) -> Told<()> {
    let mut told = Told::new();
    for topic in results {
        for it in topic.partitions {
            let answer = from_fields(it.error_code, it.error_message, ());
            told.insert((topic.topic_id, it.partition), answer);
        }
    }
    told
}
