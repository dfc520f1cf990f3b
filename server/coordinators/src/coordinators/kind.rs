//! What the coordinators of one internal topic have of their own.

use std::convert::Infallible;
use std::fmt;

use coordinator::{
    Answer, GroupEvent, GroupShard, Machine, ShareAnswer, ShareShard, TransactionAnswer, TransactionEvent,
    TransactionShard,
};
use model::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};

/// A kind of coordinator.
pub trait Kind: Sized + Send + Sync + 'static {
    /// What requests are answered.
    type Answer: Send + 'static;
    /// What happens beside.
    type Event: Send + 'static;
    /// The state of a partition.
    type Shard: Machine<
            Waiter<Self::Answer>,
            Answer = Self::Answer,
            Event = Self::Event,
            Config: Send + Sync,
            Record: Send + Sync,
        > + Send;
    /// The topic that holds it.
    const TOPIC: &'static str;
    /// Its name in the log.
    const WHAT: &'static str;
    /// The names of its threads.
    const THREADS: [&'static str; 2];
}

/// The state of a partition whose answers go to connections.
pub(super) type Shard<K> = <K as Kind>::Shard;
type OfShard<K> = Waiter<<K as Kind>::Answer>;
pub(super) type Config<K> = <Shard<K> as Machine<OfShard<K>>>::Config;
pub(super) type Record<K> = <Shard<K> as Machine<OfShard<K>>>::Record;
pub(super) type Outcome<K> = coordinator::Outcome<OfShard<K>, Shard<K>>;

/// Whoever waits for an answer: it is turned into a response and sent to the connection.
pub struct Waiter<A = Answer>(Box<dyn FnOnce(A) + Send>);

impl<A> Waiter<A> {
    /// Calls `answer` once. It must not block.
    pub fn new(answer: impl FnOnce(A) + Send + 'static) -> Waiter<A> {
        Waiter(Box::new(answer))
    }

    pub(super) fn give(self, answer: A) {
        (self.0)(answer);
    }
}

impl<A> fmt::Debug for Waiter<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Waiter")
    }
}

/// Groups and their offsets.
#[derive(Debug)]
pub struct OfGroups;

impl Kind for OfGroups {
    type Answer = Answer;
    type Event = GroupEvent;
    type Shard = GroupShard<Waiter<Answer>>;
    const TOPIC: &'static str = CONSUMER_OFFSETS;
    const WHAT: &'static str = "group coordinator";
    const THREADS: [&'static str; 2] = ["group-upkeep", "group-loader"];
}

/// Transactional ids and their transactions.
#[derive(Debug)]
pub struct OfTransactions;

impl Kind for OfTransactions {
    type Answer = TransactionAnswer;
    type Event = TransactionEvent;
    type Shard = TransactionShard<Waiter<TransactionAnswer>>;
    const TOPIC: &'static str = TRANSACTION_STATE;
    const WHAT: &'static str = "transaction coordinator";
    const THREADS: [&'static str; 2] = ["txn-upkeep", "txn-loader"];
}

/// How far share groups are in their partitions.
#[derive(Debug)]
pub struct OfShares;

impl Kind for OfShares {
    type Answer = ShareAnswer;
    type Event = Infallible;
    type Shard = ShareShard<Waiter<ShareAnswer>>;
    const TOPIC: &'static str = SHARE_GROUP_STATE;
    const WHAT: &'static str = "share coordinator";
    const THREADS: [&'static str; 2] = ["share-upkeep", "share-loader"];
}
