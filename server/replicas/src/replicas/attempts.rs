//! What keeps late records out of transactions that have ended (rule 27, KIP-890), and late markers out of those that
//! have begun since (KIP-1228): the [`Admissions`] of a hosted partition, behind their lock.

use std::sync::Arc;

use coordinator::{Admissions, ProducerIdentity, TransactionVersion};
use model::{ErrorCode, ProducerEpoch, ProducerId};
pub use node::verification::Verification;
use node::verification::{self, Guard};
use parking_lot::{Mutex, MutexGuard};
use storage::ActiveProducer;

use super::open_transactions::Origins;
use super::partition::HostedPartition;

/// The producers of one partition whose coordinator is being asked.
#[derive(Debug, Default)]
pub(super) struct Attempts(pub(super) Mutex<Asking>);

#[derive(Debug, Default)]
pub struct Asking {
    admissions: Admissions,
    /// Under the same lock, which all records and markers of transactions take anyway.
    pub(super) origins: Origins,
}

impl Asking {
    /// A producer's open transaction has ended.
    pub fn forget_origin(&mut self, producer_id: ProducerId) {
        self.origins.remove(&producer_id);
    }
}

/// While it is held, no other records or markers of transactions are appended to its partition.
pub type Admitted<'p> = MutexGuard<'p, Asking>;

/// One question, which no other is mistaken for. It is forgotten with its request.
pub struct Attempt {
    partition: Arc<HostedPartition>,
    /// What it knew when it began.
    pub guard: Guard,
}

impl Attempt {
    /// Whether it began on this replica, and not on an earlier one of the same name.
    pub fn is_for(&self, partition: &HostedPartition) -> bool {
        std::ptr::eq(&*self.partition, partition)
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.partition
            .attempts
            .0
            .lock()
            .admissions
            .forget(self.guard.inquiry);
    }
}

impl HostedPartition {
    /// What producers have done here, for who asks.
    pub fn active_producers(&self) -> Vec<ActiveProducer> {
        let producers = self.with(|replica, _| replica.log().active_producers());
        producers.unwrap_or_default()
    }

    /// Whether records of a producer's transaction are here, and not its end.
    fn is_in_transaction(&self, producer: ProducerIdentity) -> bool {
        let (id, epoch) = (producer.id, producer.epoch);
        let is_open = self.with(|replica, _| replica.log().is_in_transaction(id, epoch));
        is_open.unwrap_or_default()
    }

    /// The newest epoch of a producer; `None` where it is new here.
    pub fn producer_epoch(&self, producer_id: ProducerId) -> Option<ProducerEpoch> {
        self.with(|replica, _| replica.log().producer_epoch(producer_id))?
    }

    /// Whether the coordinator has to be asked before records of this producer's transaction are appended.
    pub fn must_ask(self: &Arc<Self>, producer: ProducerIdentity) -> Option<Attempt> {
        self.with(|replica, _| verification::is_needed(replica, producer))
            .filter(|it| *it)?;
        let admissions = &mut self.attempts.0.lock().admissions;
        let guard = self.with(|replica, _| Guard::new(admissions, replica, producer))?;
        Some(Attempt {
            partition: self.clone(),
            guard,
        })
    }

    /// Lets records of a transaction in while what is returned is held: it is open here, or its coordinator has said so in
    /// answer to a question that still counts. No [`Attempt`] of this partition may be dropped by who holds it.
    pub fn admit(
        &self,
        producer: ProducerIdentity,
        verification: Verification,
    ) -> Result<Admitted<'_>, ErrorCode> {
        let asking = self.attempts.0.lock();
        let admitted =
            self.with(|replica, _| verification::admit(&asking.admissions, replica, producer, verification));
        admitted
            .unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
            .map(|()| asking)
    }

    /// Lets a marker in while what is returned is held: from now on no earlier answer about its transaction counts.
    pub fn admit_marker(
        &self,
        producer: ProducerIdentity,
        version: TransactionVersion,
    ) -> Result<Admitted<'_>, ErrorCode> {
        self.admit_marker_under(self.attempts.0.lock(), producer, version)
    }

    /// The same for who has the lock.
    pub(super) fn admit_marker_under<'a>(
        &self,
        mut asking: Admitted<'a>,
        producer: ProducerIdentity,
        version: TransactionVersion,
    ) -> Result<Admitted<'a>, ErrorCode> {
        let is_open = || self.is_in_transaction(producer);
        asking.admissions.admit_marker(producer, version, is_open)?;
        asking.forget_origin(producer.id);
        Ok(asking)
    }
}

#[cfg(test)]
mod tests {
    use TransactionVersion::{V0, V2};

    use super::*;
    use crate::replicas::fixture::Fixture;

    fn at(epoch: i16) -> ProducerIdentity {
        ProducerIdentity {
            id: ProducerId(9),
            epoch: ProducerEpoch(epoch),
        }
    }

    fn refusal(attempt: &Attempt) -> Option<ErrorCode> {
        attempt
            .partition
            .admit(at(5), Verification::Confirmed(attempt.guard))
            .err()
    }

    #[test]
    fn an_answer_counts_until_the_marker_of_its_own_transaction() {
        let mut fixture = Fixture::new();
        fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let ended = Some(ErrorCode::InvalidTxnState);
        for (epoch, version, expected) in [(4, V0, None), (5, V0, ended), (5, V2, None), (6, V2, ended)] {
            let attempt = partition.must_ask(at(5)).unwrap();
            drop(partition.admit_marker(at(epoch), version).unwrap());
            assert_eq!(refusal(&attempt), expected, "{epoch} {version:?}");
        }
    }

    #[test]
    fn no_records_get_in_under_the_epoch_that_is_kept_for_markers() {
        let mut fixture = Fixture::new();
        fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let refusal = |epoch| partition.admit(at(epoch), Verification::Waived).err();
        assert_eq!(refusal(i16::MAX - 1), None);
        assert_eq!(refusal(i16::MAX), Some(ErrorCode::InvalidProducerEpoch));
    }

    #[test]
    fn only_a_leader_tells_a_producer_that_its_transaction_is_not_open() {
        let mut fixture = Fixture::new();
        let topic = fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let refusal = || partition.admit(at(5), Verification::Unasked).err();
        assert_eq!(refusal(), Some(ErrorCode::InvalidTxnState));
        fixture.lead(topic, 0, -1);
        assert_eq!(refusal(), Some(ErrorCode::NotLeaderOrFollower));
    }

    #[test]
    fn a_question_ends_with_its_own_request_or_with_the_leadership() {
        let mut fixture = Fixture::new();
        let topic = fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let abandoned = partition.must_ask(at(5));
        let attempt = partition.must_ask(at(5)).unwrap();
        drop(abandoned);
        assert_eq!(refusal(&attempt), None);
        fixture.lead(topic, 0, -1);
        fixture.lead(topic, 0, 1);
        assert_eq!(refusal(&attempt), Some(ErrorCode::NotLeaderOrFollower));
        drop(attempt);
        assert!(partition.attempts.0.lock().admissions.is_empty());
    }
}
