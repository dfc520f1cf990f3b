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
            Action::Move { from, to, .. } => write!(f, "move from broker {from} to broker {to}"),
            Action::Lead { to, .. } => write!(f, "have broker {to} lead"),
            Action::Shift { broker, from, to } => write!(f, "move from {from} to {to} on broker {broker}"),
            Action::Cancel => f.write_str("cancel the move"),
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
                "its replication factor is {replicas}, and the brokers that stay are {brokers}; add a broker, or give it \
                 fewer replicas with `gracchus partition move`"
            ),
            Obstacle::Offline => f.write_str(
                "it has no leader to copy from; start a broker that holds it, or give up what only that one has with \
                 `gracchus partition elect TOPIC:N --unclean` (where no other broker holds it, after `gracchus partition \
                 move TOPIC:N --to BROKER --no-wait`), or delete its topic",
            ),
            Obstacle::NoTaker(brokers) => {
                write!(f, "no broker can take it: {}; see to that, or add a broker", each(brokers))
            }
            Obstacle::Racks(brokers) => write!(
                f,
                "it would lie in fewer racks than it can: {}; see to that, or add a broker in a rack that it lacks",
                each(brokers)
            ),
            Obstacle::Reassigned => f.write_str(
                "a reassignment that keeps it on this broker is running; wait for that to end, or cancel it",
            ),
            Obstacle::TargetDown(broker) => write!(
                f,
                "it is being moved to broker {broker}, which is down; start that, or cancel the move unless the balancer \
                 does within a minute"
            ),
            Obstacle::OutOfSync(broker) => write!(
                f,
                "it is copied, but would be left with too few replicas in sync; bring broker {broker} back, drain it too, or \
                 lower min.insync.replicas"
            ),
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Down(id) => write!(
                f,
                "broker {id} is down; start it, or give it up with `gracchus broker drain {id}`"
            ),
            Wait::Silent(id) => write!(f, "broker {id} does not tell what its disks hold"),
            Wait::UnderReplicated(count, first) => {
                write!(f, "partitions lack replicas in sync: {count}, such as {first}")
            }
            Wait::Reassignments(count, first) => {
                write!(
                    f,
                    "reassignments of others are running: {count}, such as that of {first}"
                )
            }
        }
    }
}

/// A sum of bytes in words.
pub(crate) fn amount(bytes: i128) -> String {
    in_units(u64::try_from(bytes).unwrap_or(u64::MAX))
}
