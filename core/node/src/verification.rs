//! Keeps late records out of transactions that have ended (rule 27, KIP-890). Kafka: `VerificationGuard`, and
//! `Partition.maybeStartTransactionVerification`.

use coordinator::{Admissions, Inquiry, ProducerIdentity, TransactionVersion};
use metadata::Image;
use model::{BrokerId, ErrorCode, LeaderEpoch, TRANSACTION_STATE, partition_for_id};
use replication::Replica;

/// One request to a transaction coordinator.
#[derive(Clone, Copy, Debug)]
pub struct Guard {
    /// To be passed to [`Admissions::forget`] when the produce request ends.
    pub inquiry: Inquiry,
    /// Markers that another leader writes do not pass through these [`Admissions`].
    leader: Option<(BrokerId, LeaderEpoch)>,
    /// The epoch of the coordinator that wrote the producer's last marker here.
    pub marked_in: Option<i32>,
}

impl Guard {
    /// Begins a verification. A marker that the log does not have yet voids it.
    pub fn new<P, F: Clone>(
        admissions: &mut Admissions,
        replica: &Replica<P, F>,
        producer: ProducerIdentity,
    ) -> Guard {
        Guard {
            inquiry: admissions.inquire(producer),
            leader: replica.known_leader(),
            marked_in: replica.log().coordinator_epoch(producer.id),
        }
    }
}

/// What vouches for transactional records.
#[derive(Clone, Copy, Debug)]
pub enum Verification {
    /// Nothing: the transaction has to be open here.
    Unasked,
    /// The coordinator.
    Confirmed(Guard),
    /// `transaction.partition.verification.enable=false`.
    Waived,
}

/// Whether the coordinator has to be asked. A follower's log does not tell: it may lack a marker.
pub fn is_needed<P, F: Clone>(replica: &Replica<P, F>, producer: ProducerIdentity) -> bool {
    !(replica.is_leader() && replica.log().is_in_transaction(producer.id, producer.epoch))
}

/// The coordinator to ask about a transactional id, and its partition of `__transaction_state`. One older than the producer's last
/// marker, [`Guard::marked_in`], would vouch for a transaction that its successor has ended, and the records would open one that
/// never ends. With transaction version 2 each end bumps the epoch, so the log refuses them.
pub fn coordinator(
    image: &Image,
    id: &str,
    marked_in: Option<i32>,
    version: TransactionVersion,
) -> Option<(BrokerId, i32)> {
    let topic = image.topics.by_name(TRANSACTION_STATE)?;
    let index = partition_for_id(id, i32::try_from(topic.partition_count()).unwrap_or(i32::MAX));
    let partition = topic.partition(index)?;
    let is_current = version == TransactionVersion::V2 || Some(partition.leader_epoch.0) >= marked_in;
    Some((partition.leader.filter(|_| is_current)?, index))
}

/// Whether transactional records may be appended. No marker may come between this and the append.
pub fn admit<P, F: Clone>(
    admissions: &Admissions,
    replica: &Replica<P, F>,
    producer: ProducerIdentity,
    verification: Verification,
) -> Result<(), ErrorCode> {
    let is_verified = match verification {
        // No coordinator gives this epoch out, and no marker could fence it.
        _ if producer.epoch.0 == i16::MAX => return Err(ErrorCode::InvalidProducerEpoch),
        Verification::Confirmed(guard) if guard.leader != replica.known_leader() => {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Verification::Confirmed(guard) => admissions.counts(guard.inquiry),
        Verification::Unasked => false,
        Verification::Waived => true,
    };
    let log = replica.log();
    if is_verified || log.is_in_transaction(producer.id, producer.epoch) {
        Ok(())
    } else if !replica.is_leader() {
        Err(ErrorCode::NotLeaderOrFollower)
    } else if log.producer_epoch(producer.id) > Some(producer.epoch) {
        Err(ErrorCode::InvalidProducerEpoch)
    } else {
        Err(ErrorCode::InvalidTxnState)
    }
}
