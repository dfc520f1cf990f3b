//! What a plan says: steps, what stands in the way of others, and the words for both.

use std::fmt;
use std::sync::Arc;

use model::{BrokerId, TopicPartition, in_units};

/// One thing to do to one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The partition.
    pub partition: TopicPartition,
    /// The bytes that are copied for it.
    pub bytes: u64,
    /// What to do.
    pub action: Action,
    /// What it serves.
    pub purpose: Purpose,
    /// Why, for people.
    pub reason: String,
}

/// What to do to a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// A replica goes to another broker.
    Move {
        /// Who gives it.
        from: BrokerId,
        /// Who gets it.
        to: BrokerId,
        /// The replicas afterwards.
        replicas: Vec<BrokerId>,
    },
    /// A replica becomes the first, and is elected. The controller's own elections then agree.
    Lead {
        /// Who is to lead.
        to: BrokerId,
        /// The replicas afterwards: the same brokers, maybe in the same order.
        replicas: Vec<BrokerId>,
    },
    /// A replica goes to another directory of its broker.
    Shift {
        /// The broker.
        broker: BrokerId,
        /// Where it lies.
        from: Arc<str>,
        /// Where it is to lie.
        to: Arc<str>,
    },
    /// The running move is taken back.
    Cancel,
}

/// What a step serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A broker is to be empty.
    Drain,
    /// A disk is slow, or no longer is.
    Pace,
    /// The cluster is to be even.
    Evenness,
    /// A move cannot end while its target is down. Who acts may first wait for that to come back.
    TargetDown,
    /// Nobody wants a move any more.
    Unwanted,
}

/// A replica that has to leave its broker, and cannot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    /// Its partition.
    pub partition: TopicPartition,
    /// The broker that is drained.
    pub broker: BrokerId,
    /// Why.
    pub obstacle: Obstacle,
}

/// Why a replica cannot leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// All brokers that stay hold the partition already.
    TooFewBrokers {
        /// Its replication factor.
        replicas: usize,
        /// How many brokers stay.
        brokers: usize,
    },
    /// Nobody leads it, so there is nothing to copy from.
    Offline,
    /// The brokers that do not hold it cannot take it, each for its reason.
    NoTaker(Vec<(BrokerId, &'static str)>),
    /// Those that could take it would leave it in fewer racks; the others cannot, each for its reason.
    Racks(Vec<(BrokerId, &'static str)>),
    /// Somebody else's reassignment runs, which keeps it on this broker.
    Reassigned,
    /// It is being moved to a broker that is down.
    TargetDown(BrokerId),
    /// It is copied, and its move waits for this replica to be in sync.
    OutOfSync(BrokerId),
}

/// Why a cluster is not evened out just now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A broker is down.
    Down(BrokerId),
    /// A broker has not told what its disks hold.
    Silent(BrokerId),
    /// So many partitions, such as this one, lack a replica in sync.
    UnderReplicated(usize, TopicPartition),
    /// So many reassignments run, such as this one, that are not known to be the balancer's.
    Reassignments(usize, TopicPartition),
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Move { from, to, .. } => write!(f, "reassign from broker {from} to broker {to}"),
            Action::Lead { to, .. } => write!(f, "elect broker {to} as leader"),
            Action::Shift { broker, from, to } => write!(f, "move from {from} to {to} on broker {broker}"),
            Action::Cancel => f.write_str("cancel the reassignment"),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.partition, self.action)?;
        if self.bytes > 0 {
            write!(f, " ({})", in_units(self.bytes))?;
        }
        write!(f, ": {}", self.reason)
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let each = |brokers: &[(BrokerId, &str)]| {
            let told = brokers.iter().map(|(id, why)| format!("broker {id} {why}"));
            told.collect::<Vec<_>>().join(", ")
        };
        match self {
            Obstacle::TooFewBrokers { replicas, brokers } => write!(
                f,
                "replication factor {replicas} exceeds the number of remaining brokers ({brokers}); add a \
                 broker, or lower it with `gracchus partition move`"
            ),
            Obstacle::Offline => f.write_str(
                "the partition has no leader to replicate from; start a broker that hosts it, or accept \
                 data loss with `gracchus partition elect TOPIC:N --unclean` (if no other broker hosts it, \
                 first run `gracchus partition move TOPIC:N --to BROKER --no-wait`), or delete the topic",
            ),
            Obstacle::NoTaker(brokers) => {
                write!(
                    f,
                    "no eligible broker: {}; fix that, or add a broker",
                    each(brokers)
                )
            }
            Obstacle::Racks(brokers) => write!(
                f,
                "the partition would span too few racks: {}; fix that, or add a broker in a rack that has \
                 no replica",
                each(brokers)
            ),
            Obstacle::Reassigned => f.write_str(
                "a running reassignment keeps the replica on this broker; wait for it to complete, or \
                 cancel it",
            ),
            Obstacle::TargetDown(broker) => write!(
                f,
                "the reassignment's target, broker {broker}, is offline; start it, or cancel the \
                 reassignment if the balancer does not within a minute"
            ),
            Obstacle::OutOfSync(broker) => write!(
                f,
                "the new replica has caught up, but the ISR would be too small; restart broker {broker}, \
                 drain it too, or lower min.insync.replicas"
            ),
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Down(id) => write!(
                f,
                "broker {id} is offline; start it, or run `gracchus broker drain {id}`"
            ),
            Wait::Silent(id) => write!(f, "broker {id} has not described its log directories"),
            Wait::UnderReplicated(count, first) => {
                write!(f, "under-replicated partitions: {count}, such as {first}")
            }
            Wait::Reassignments(count, first) => {
                write!(f, "other reassignments in progress: {count}, such as {first}")
            }
        }
    }
}

/// A sum of bytes in words.
pub(crate) fn amount(bytes: i128) -> String {
    in_units(u64::try_from(bytes).unwrap_or(u64::MAX))
}
