//! What a broker knows of the open transactions of a partition beyond its log: since when, and from where
//! (`docs/design/coordinators.md`).
//!
//! In memory alone, and one entry for each transaction that the log has open: those whose marker another leader wrote go
//! with the next look.

use std::collections::BTreeMap;
use std::net::IpAddr;

use broker_runtime::clock::{now_ms, steady_ms};
use coordinator::{ProducerIdentity, TransactionVersion};
use model::{BrokerId, LeaderEpoch, Offset, ProducerId};
use parking_lot::MutexGuard;
use storage::OpenTransaction;

use super::attempts::{Asking, Verification};
use super::partition::HostedPartition;

pub(super) type Origins = BTreeMap<ProducerId, TransactionOrigin>;

/// Where an open transaction comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionOrigin {
    /// Which transaction of its producer.
    pub first_offset: Offset,
    /// Who wrote it, if that was to this broker.
    pub client: Option<IpAddr>,
    /// When this broker first saw it, by the wall clock. The times in its records are the client's, and may be any.
    pub since_ms: i64,
    /// The same by the steady clock.
    since_steady_ms: i64,
}

impl TransactionOrigin {
    /// What was known before, if it is of this transaction.
    fn of(open: &OpenTransaction, known: Option<&TransactionOrigin>) -> TransactionOrigin {
        let known = known.filter(|known| known.first_offset == open.first_offset);
        known.copied().unwrap_or_else(|| TransactionOrigin {
            first_offset: open.first_offset,
            client: None,
            since_ms: now_ms(),
            since_steady_ms: steady_ms(),
        })
    }
}

/// An open transaction as its partition's leader saw it at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Sighting {
    pub open: OpenTransaction,
    pub client: Option<IpAddr>,
    /// For how long it has been open, at least.
    pub age_ms: i64,
    leader: (BrokerId, LeaderEpoch),
}

impl Sighting {
    pub fn producer(&self) -> ProducerIdentity {
        ProducerIdentity {
            id: self.open.producer_id,
            epoch: self.open.producer_epoch,
        }
    }
}

impl HostedPartition {
    fn open_transaction(&self, producer_id: ProducerId) -> Option<OpenTransaction> {
        self.with(|replica, _| replica.log().open_transaction(producer_id))?
    }

    /// The open transaction of an earlier epoch of a producer whose records were admitted. A coordinator confirms a transaction
    /// only after the markers of the previous one, so an unclean election has lost its marker, or it was never verified.
    pub fn superseded_transaction(
        &self,
        producer: ProducerIdentity,
        verification: Verification,
    ) -> Option<OpenTransaction> {
        let Verification::Confirmed(_) = verification else {
            return None;
        };
        self.open_transaction(producer.id)
            .filter(|open| open.producer_epoch < producer.epoch)
    }

    /// Records of a transaction that were admitted are appended, and came from this address.
    pub fn written_by(&self, admitted: &mut Asking, producer_id: ProducerId, client: IpAddr) {
        let known = admitted.origins.get(&producer_id);
        if known.is_none_or(|known| known.client.is_none())
            && let Some(open) = self.open_transaction(producer_id)
        {
            let origin = TransactionOrigin {
                client: Some(client),
                ..TransactionOrigin::of(&open, known)
            };
            admitted.origins.insert(producer_id, origin);
        }
    }

    /// What is known of open transactions, by producer. May wait for who appends.
    pub fn transaction_origins(&self) -> BTreeMap<ProducerId, TransactionOrigin> {
        self.attempts.0.lock().origins.clone()
    }

    /// Takes note of what is open, and tells it where this broker leads. A follower takes note too: the age of a transaction
    /// does not begin anew with each leader. May wait for who appends.
    pub fn look_at_transactions(&self) -> Vec<Sighting> {
        let mut asking = self.attempts.0.lock();
        let seen = self.with(|replica, _| {
            let leader = replica.known_leader().filter(|_| replica.is_leader());
            (replica.log().open_transactions(), leader)
        });
        let (all, leader) = seen.unwrap_or_default();
        let known = std::mem::take(&mut asking.origins);
        let mut sightings = Vec::new();
        for open in all {
            let origin = TransactionOrigin::of(&open, known.get(&open.producer_id));
            asking.origins.insert(open.producer_id, origin);
            sightings.extend(leader.map(|leader| Sighting {
                open,
                client: origin.client,
                age_ms: steady_ms().saturating_sub(origin.since_steady_ms),
                leader,
            }));
        }
        sightings
    }

    /// Lets the marker in that aborts what was seen, if nothing has happened to it since. A batch that came meanwhile may
    /// belong to a transaction that its coordinator has begun after it was asked.
    pub fn admit_abort(&self, seen: &Sighting) -> Option<MutexGuard<'_, Asking>> {
        let asking = self.attempts.0.lock();
        let is_same = self.leader() == Some(seen.leader)
            && self.open_transaction(seen.open.producer_id) == Some(seen.open);
        if !is_same {
            return None;
        }
        let origin = asking.origins.get(&seen.open.producer_id).copied();
        // It bears the transaction's own epoch, as markers of the first protocol do.
        let admitted = self.admit_marker_under(asking, seen.producer(), TransactionVersion::V0);
        let mut asking = admitted.ok()?;
        // Left for the next look to forget: if the log refuses the marker, the transaction is as old as it was.
        asking
            .origins
            .extend(origin.map(|origin| (seen.open.producer_id, origin)));
        Some(asking)
    }
}

#[cfg(test)]
mod tests {
    use model::ProducerEpoch;
    use replication::Acks;
    use storage::Origin;
    use wire::records::{BatchBuilder, Producer};

    use super::*;
    use crate::replicas::fixture::Fixture;

    #[test]
    fn a_transaction_is_aborted_only_as_it_was_seen() {
        let mut fixture = Fixture::new();
        let topic = fixture.topic("t", 1, &[]);
        let partition = fixture.replicas().partition("t", 0).unwrap();
        let write = |base_sequence| {
            let producer = Producer {
                id: ProducerId(9),
                epoch: ProducerEpoch(0),
                base_sequence,
            };
            let mut batch = BatchBuilder::new().with_producer(producer).transactional();
            batch.append(0, None, Some(b"v"), &[]).unwrap();
            let batch = batch.build().unwrap();
            let appended = partition.append(&batch, Origin::Client, Acks::None, 0, || unreachable!());
            appended.unwrap();
        };
        write(0);
        let before = partition.look_at_transactions()[0];
        write(1);
        assert!(partition.admit_abort(&before).is_none(), "it was written to");
        let seen = partition.look_at_transactions()[0];
        assert!(partition.admit_abort(&seen).is_some());
        fixture.lead(topic, 0, -1);
        assert!(partition.look_at_transactions().is_empty());
        fixture.lead(topic, 0, 1);
        assert!(partition.admit_abort(&seen).is_none(), "another may have led");
    }
}
