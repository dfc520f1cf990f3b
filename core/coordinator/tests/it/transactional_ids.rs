//! Who may write under a transactional id, and how its transactions end: as Apache Kafka 4.4.0 answered the same requests.

use std::sync::Arc;

use coordinator::{
    AddPartitions, Catalog, EndTransaction, InitProducer, Machine, Now, Outcome, ProducerIdentity,
    TopicShape, TransactionConfig, TransactionError, TransactionEvent, TransactionShard, TransactionState,
    TransactionVersion, WriteError,
};
use model::{ProducerEpoch, ProducerId, Uuid};
use wire::records::Batch;

use TransactionError::*;
use TransactionVersion::{V0, V2};

type Shard = TransactionShard<()>;
type Told = Result<(i64, i16), TransactionError>;

/// A shard whose log takes everything at once, and whose markers are written when the test says so.
struct Desk {
    shard: Shard,
    log: Vec<bytes::Bytes>,
    end: i64,
    now: Now,
    endings: Vec<coordinator::Ending>,
    fresh: i64,
}

impl Desk {
    fn new() -> Desk {
        Desk::on(Vec::new())
    }

    /// Another broker, with the same log.
    fn on(log: Vec<bytes::Bytes>) -> Desk {
        Desk::with(TransactionConfig::default(), log)
    }

    /// One on which nothing waits for the step before.
    fn impatient() -> Desk {
        let config = TransactionConfig {
            add_patience_ms: 0,
            ..TransactionConfig::default()
        };
        Desk::with(config, Vec::new())
    }

    fn with(config: TransactionConfig, log: Vec<bytes::Bytes>) -> Desk {
        let mut desk = Desk {
            shard: Shard::new(config, 3),
            end: log.len() as i64,
            log,
            now: Now::default(),
            endings: Vec::new(),
            fresh: 100,
        };
        for batch in &desk.log {
            let passed = desk.shard.load_batch(&Batch::parse(batch).unwrap()).unwrap();
            assert_eq!(passed, []);
        }
        let step = desk.shard.activate(desk.now);
        desk.take(step);
        desk
    }

    /// Writes what is to be written, and gives the last answer.
    fn take(&mut self, step: Outcome<(), Shard>) -> Option<Told> {
        let told = |answers: Vec<((), coordinator::TransactionAnswer)>| {
            answers
                .into_iter()
                .map(|((), answer)| answer.map(|producer| (producer.id.0, producer.epoch.0)))
                .next_back()
        };
        self.endings
            .extend(step.events.into_iter().filter_map(|event| match event {
                TransactionEvent::Ended(ending) => Some(ending),
                TransactionEvent::TimedOut(_) | TransactionEvent::Full => None,
            }));
        let mut answer = told(step.answers);
        for write in step.writes {
            self.log
                .push(Shard::encode(&write, coordinator::ValueVersions::Tagged, self.now.wall_ms).unwrap());
            let step = self.shard.appended(self.now, write, self.end);
            answer = self.take(step).or(answer);
            self.end += 1;
            let step = self.shard.committed(self.now, self.end);
            answer = self.take(step).or(answer);
        }
        answer
    }

    fn init(&mut self, expected: Option<(i64, i16)>) -> Told {
        let mut request = InitProducer {
            id: "id".into(),
            timeout_ms: 60_000,
            expected: expected.map(identity),
            fresh_id: None,
        };
        let step = self.shard.init(self.now, &request, ());
        let mut told = self.take(step).unwrap();
        if told == Err(NeedsProducerId) {
            request.fresh_id = Some(self.fresh());
            let step = self.shard.init(self.now, &request, ());
            told = self.take(step).unwrap();
        }
        told
    }

    fn fresh(&mut self) -> ProducerId {
        self.fresh += 1;
        ProducerId(self.fresh)
    }

    fn add(&mut self, producer: (i64, i16), partition: i32, version: TransactionVersion) -> Told {
        let request = add(producer, partition, version);
        let step = self.shard.add(self.now, &request, ());
        self.take(step).unwrap()
    }

    fn end(&mut self, producer: (i64, i16), commit: bool, version: TransactionVersion) -> Told {
        let mut request = EndTransaction {
            id: "id".into(),
            producer: identity(producer),
            commit,
            version,
            fresh_id: None,
        };
        let step = self.shard.end(self.now, &request, ());
        let mut told = self.take(step).unwrap();
        if told == Err(NeedsProducerId) {
            request.fresh_id = Some(self.fresh());
            let step = self.shard.end(self.now, &request, ());
            told = self.take(step).unwrap();
        }
        told
    }

    /// All markers are written.
    fn mark(&mut self) {
        for ending in std::mem::take(&mut self.endings) {
            let step = self.shard.marked(self.now, &ending, ());
            self.take(step);
        }
    }

    fn pass(&mut self, ms: i64) -> Option<Told> {
        self.now.wall_ms += ms;
        self.now.steady_ms += ms;
        assert!(self.shard.next_deadline() <= Some(self.now.steady_ms));
        let step = self.shard.tick(self.now);
        self.take(step)
    }

    /// Asks for a partition, and is not answered.
    fn park(&mut self, producer: (i64, i16), partition: i32, version: TransactionVersion) {
        let step = self.shard.add(self.now, &add(producer, partition, version), ());
        assert!(step.answers.is_empty() && step.writes.is_empty());
    }

    fn state(&self) -> TransactionState {
        self.shard.describe("id").unwrap().state
    }
}

fn identity((id, epoch): (i64, i16)) -> ProducerIdentity {
    ProducerIdentity {
        id: ProducerId(id),
        epoch: ProducerEpoch(epoch),
    }
}

fn add(producer: (i64, i16), partition: i32, version: TransactionVersion) -> AddPartitions {
    AddPartitions {
        id: "id".into(),
        producer: identity(producer),
        partitions: vec![(Arc::from("t"), partition)],
        version,
    }
}

#[test]
fn a_transaction_is_committed_once_and_its_end_may_be_asked_for_again() {
    let mut desk = Desk::new();
    assert_eq!(desk.init(None), Ok((101, 0)));
    let own = (101, 0);
    assert_eq!(desk.end(own, true, V0), Err(InvalidState));
    assert_eq!(desk.end(own, false, V0), Err(InvalidState));
    assert_eq!(desk.add(own, 0, V0), Ok(own));
    assert_eq!(desk.add(own, 0, V0), Ok(own));
    assert_eq!(desk.log.len(), 2, "what is known is not written again");
    assert_eq!(desk.end(own, true, V0), Ok(own));
    assert_eq!(
        desk.end(own, true, V0),
        Err(Concurrent),
        "markers are being written"
    );
    assert_eq!(desk.end(own, false, V0), Err(InvalidState));
    desk.mark();
    assert_eq!(desk.state(), TransactionState::CompleteCommit);
    assert_eq!(desk.end(own, true, V0), Ok(own));
    assert_eq!(desk.end(own, false, V0), Err(InvalidState));
    assert_eq!(desk.end((7, 0), true, V0), Err(InvalidMapping));
    assert_eq!(desk.end((101, 1), true, V0), Err(Fenced));
    assert_eq!(desk.add((101, 1), 0, V0), Err(Fenced));
}

#[test]
fn a_producer_that_comes_back_goes_on_and_any_other_is_shut_out() {
    let mut desk = Desk::new();
    assert_eq!(desk.init(None), Ok((101, 0)));
    assert_eq!(desk.init(Some((101, 0))), Ok((101, 1)));
    assert_eq!(desk.init(Some((101, 0))), Ok((101, 1)), "the answer had got lost");
    assert_eq!(desk.init(None), Ok((101, 2)));
    assert_eq!(desk.init(Some((101, 1))), Err(Fenced));
    assert_eq!(desk.init(Some((5, 2))), Err(Fenced));
}

#[test]
fn whoever_takes_over_has_the_open_transaction_aborted_first() {
    let mut desk = Desk::new();
    desk.init(None).unwrap();
    desk.add((101, 0), 0, V2).unwrap();
    assert_eq!(desk.init(None), Err(Concurrent));
    assert_eq!(desk.init(None), Err(Concurrent));
    let [ending] = desk.endings.as_slice() else {
        panic!("{:?}", desk.endings)
    };
    assert_eq!(
        (ending.commit, ending.producer, ending.coordinator_epoch),
        (false, identity((101, 1)), 3)
    );
    desk.mark();
    assert_eq!(desk.init(None), Ok((101, 2)));
    assert_eq!(desk.end((101, 0), true, V2), Err(Fenced));
}

// Apache Kafka aborts the transaction, which fences the producer that holds the current epoch.
#[test]
fn an_init_with_a_stale_epoch_leaves_the_open_transaction_of_a_later_epoch_alone() {
    // The earlier epoch is a replaced producer's, or that of a request which arrives after its own retry.
    for (version, expected) in [(V0, None), (V2, None), (V0, Some((101, 0))), (V2, Some((101, 0)))] {
        let mut desk = Desk::new();
        desk.init(None).unwrap();
        assert_eq!(desk.init(expected), Ok((101, 1)));
        desk.add((101, 1), 0, version).unwrap();
        assert_eq!(desk.init(Some((101, 0))), Err(Fenced));
        assert_eq!(desk.state(), TransactionState::Ongoing);
        assert_eq!(
            desk.init(Some((101, 1))),
            Err(Concurrent),
            "its owner may abort it"
        );
    }
}

#[test]
fn each_end_begins_an_epoch_and_there_may_be_nothing_to_abort() {
    let mut desk = Desk::new();
    desk.init(None).unwrap();
    assert_eq!(desk.end((101, 0), false, V2), Ok((101, 1)));
    desk.mark();
    assert_eq!(desk.end((101, 0), false, V2), Ok((101, 1)), "asked for again");
    assert_eq!(desk.end((101, 0), true, V2), Err(Fenced));
    assert_eq!(
        desk.end((101, 1), true, V2),
        Err(InvalidState),
        "nothing to commit"
    );
    desk.add((101, 1), 0, V2).unwrap();
    assert_eq!(desk.end((101, 1), true, V2), Ok((101, 2)));
    desk.mark();
    assert_eq!(desk.end((101, 1), true, V2), Ok((101, 2)));
    assert_eq!(desk.end((101, 1), false, V2), Err(InvalidState));
    assert_eq!(desk.end((101, 0), true, V2), Err(Fenced));
    assert_eq!(desk.end((101, 2), true, V2), Err(InvalidState));
    assert_eq!(desk.end((101, 2), false, V2), Ok((101, 3)));
}

/// All that a healthy producer may ask after a commit: while markers are written, and while that is written down.
fn comes_again_until_complete(desk: &mut Desk, before: (i64, i16), next: (i64, i16)) {
    let ask = |desk: &mut Desk| {
        assert_eq!(desk.end(before, true, V2), Err(Concurrent));
        assert_eq!(desk.end(next, false, V2), Err(Concurrent));
        assert_eq!(desk.add(next, 0, V2), Err(Concurrent));
        assert_eq!(desk.shard.verify(&add(next, 0, V2)), Err(Concurrent));
        assert_eq!(desk.init(Some(next)), Err(Concurrent));
    };
    ask(desk);
    let ending = desk.endings.remove(0);
    let complete = desk.shard.marked(desk.now, &ending, ());
    ask(desk);
    assert_eq!(desk.take(complete), Some(Ok(next)));
}

#[test]
fn a_healthy_producer_is_not_shut_out_while_its_markers_are_written() {
    let mut desk = Desk::impatient();
    let own = desk.init(None).unwrap();
    desk.add(own, 0, V2).unwrap();
    let next = desk.end(own, true, V2).unwrap();
    comes_again_until_complete(&mut desk, own, next);
    assert_eq!(desk.end(own, true, V2), Ok(next));
    assert_eq!(desk.end(next, false, V2), Ok((101, 2)));
}

#[test]
fn a_producer_without_epochs_left_gets_another_id() {
    let mut desk = Desk::impatient();
    let mut own = desk.init(None).unwrap();
    while own.1 < i16::MAX - 1 {
        own = desk.init(Some(own)).unwrap();
    }
    desk.add(own, 0, V2).unwrap();
    assert_eq!(desk.end(own, true, V2), Ok((102, 0)));
    assert_eq!(
        desk.endings[0].producer,
        identity((101, i16::MAX)),
        "the markers are its own still"
    );
    comes_again_until_complete(&mut desk, own, (102, 0));
    assert_eq!(desk.end(own, true, V2), Ok((102, 0)), "asked for again");
    assert_eq!(desk.add((102, 0), 0, V2), Ok((102, 0)));
}

#[test]
fn a_transaction_that_takes_too_long_is_aborted_and_its_producer_shut_out() {
    let mut desk = Desk::new();
    desk.init(None).unwrap();
    desk.add((101, 0), 0, V2).unwrap();
    for (passed_ms, state) in [
        (60_000, TransactionState::Ongoing),
        (70_001, TransactionState::PrepareAbort),
    ] {
        desk.now = Now {
            wall_ms: passed_ms,
            steady_ms: passed_ms,
        };
        let step = desk.shard.tick(desk.now);
        desk.take(step);
        assert_eq!(desk.state(), state);
    }
    assert_eq!(desk.end((101, 0), true, V2), Err(Fenced), "before the markers");
    desk.mark();
    assert_eq!(desk.end((101, 0), true, V2), Err(Fenced));
    assert_eq!(desk.init(Some((101, 0))), Ok((101, 1)));
}

#[test]
fn a_transaction_times_out_after_the_clock_is_set_back() {
    for fails_over in [false, true] {
        let mut desk = Desk::new();
        desk.now.wall_ms = 86_400_000;
        let own = desk.init(None).unwrap();
        desk.add(own, 0, V2).unwrap();
        desk.now.wall_ms = 0;
        if fails_over {
            desk = Desk::on(desk.log);
        }
        // The timeout counts from the first check after the correction.
        desk.pass(10_000);
        desk.add(own, 1, V2).unwrap();
        desk.pass(60_000);
        assert_eq!(desk.state(), TransactionState::Ongoing);
        desk.pass(10_000);
        assert_eq!(desk.state(), TransactionState::PrepareAbort);
    }
}

#[test]
fn a_clock_that_is_briefly_set_back_aborts_no_transaction() {
    let mut desk = Desk::new();
    desk.now.wall_ms = 86_400_000;
    let mut own = desk.init(None).unwrap();
    // Together they take longer than one timeout.
    for _ in 0..3 {
        desk.add(own, 0, V2).unwrap();
        desk.now.wall_ms -= 3_600_000;
        desk.pass(20_000);
        desk.now.wall_ms += 3_600_000;
        desk.pass(20_000);
        own = desk.end(own, true, V2).unwrap();
        desk.mark();
    }
}

/// KAFKA-20357.
#[test]
fn a_retried_init_gets_the_same_epoch_from_the_next_coordinator() {
    let mut desk = Desk::new();
    let own = desk.init(None).unwrap();
    assert_eq!(desk.init(Some(own)), Ok((101, 1)));
    let mut desk = Desk::on(desk.log);
    assert_eq!(desk.init(Some(own)), Ok((101, 1)));
    assert_eq!(desk.init(None), Ok((101, 2)));
    assert_eq!(Desk::on(desk.log).init(Some((101, 1))), Err(Fenced));
}

#[test]
fn another_coordinator_carries_out_what_was_decided() {
    let mut desk = Desk::new();
    desk.init(None).unwrap();
    desk.add((101, 0), 4, V2).unwrap();
    desk.end((101, 0), true, V2).unwrap();
    let mut next = Desk::on(desk.log);
    assert_eq!(next.endings.len(), 1);
    assert_eq!(next.endings, desk.endings);
    next.mark();
    assert_eq!(next.state(), TransactionState::CompleteCommit);
    assert_eq!(next.end((101, 0), true, V2), Ok((101, 1)));
}

#[test]
fn who_ends_a_transaction_that_is_not_its_own_is_told_so_while_a_step_is_under_way() {
    for version in [V0, V2] {
        let mut desk = Desk::new();
        let own = desk.init(None).unwrap();
        desk.add(own, 0, version).unwrap();
        desk.end(own, true, version).unwrap();
        let ending = desk.endings.remove(0);
        let complete = desk.shard.marked(desk.now, &ending, ());
        assert_eq!(desk.end((101, 9), true, version), Err(Fenced));
        assert_eq!(desk.end((5, 0), true, version), Err(InvalidMapping));
        assert_eq!(desk.end(own, true, version), Err(Concurrent));
        assert_eq!(desk.end(own, false, version), Err(Concurrent));
        desk.take(complete);
        assert_eq!(desk.state(), TransactionState::CompleteCommit);
    }
}

#[test]
fn the_end_of_a_transaction_without_an_id_is_an_invalid_request() {
    let mut desk = Desk::new();
    let request = EndTransaction {
        id: "".into(),
        producer: identity((101, 0)),
        commit: true,
        version: V0,
        fresh_id: None,
    };
    let step = desk.shard.end(desk.now, &request, ());
    assert_eq!(desk.take(step), Some(Err(InvalidId)));
}

#[test]
fn one_step_at_a_time_and_none_that_the_log_did_not_take() {
    let mut desk = Desk::impatient();
    desk.init(None).unwrap();
    let request = add((101, 0), 0, V2);
    let held = desk.shard.add(desk.now, &request, ());
    assert_eq!(desk.add((101, 0), 1, V2), Err(Concurrent));
    assert_eq!(desk.end((101, 0), false, V2), Err(Concurrent));
    assert_eq!(desk.init(None), Err(Concurrent));
    for write in held.writes {
        let step = desk
            .shard
            .append_failed(desk.now, write, WriteError::NotEnoughReplicas);
        assert_eq!(desk.take(step), Some(Err(Write(WriteError::NotEnoughReplicas))));
    }
    assert_eq!(desk.state(), TransactionState::Empty);
    assert_eq!(desk.shard.verify(&request), Ok(vec![false]));
    desk.add((101, 0), 0, V2).unwrap();
    assert_eq!(desk.shard.verify(&request), Ok(vec![true]));
    assert_eq!(desk.shard.verify(&add((101, 0), 1, V2)), Ok(vec![false]));
}

#[test]
fn an_ending_counts_for_its_own_transaction_and_coordinator_alone() {
    let mut desk = Desk::new();
    let own = desk.init(None).unwrap();
    desk.add(own, 0, V0).unwrap();
    desk.end(own, true, V0).unwrap();
    let first = desk.endings[0].clone();
    assert!(desk.shard.awaits(&first));
    assert!(!desk.shard.awaits(&coordinator::Ending {
        coordinator_epoch: 2,
        ..first.clone()
    }));
    desk.mark();
    desk.now.wall_ms += 1;
    desk.add(own, 0, V0).unwrap();
    assert!(!desk.shard.awaits(&first));
    desk.end(own, true, V0).unwrap();
    let step = desk.shard.marked(desk.now, &first, ());
    assert_eq!(desk.take(step), Some(Err(InvalidState)));
    assert_eq!(desk.state(), TransactionState::PrepareCommit);
}

#[test]
fn what_all_transactional_ids_hold_is_bounded_and_a_transaction_can_always_end() {
    let config = TransactionConfig::default();
    let mut desk = Desk::new();
    desk.shard.others_hold(config.max_node_bytes);
    assert_eq!(desk.init(None), Err(Full));
    desk.shard.others_hold(0);
    desk.init(None).unwrap();
    let idle = desk.shard.held_bytes();
    desk.shard.others_hold(config.max_node_bytes);
    let own = desk.init(None).unwrap();
    assert_eq!(desk.add(own, 0, V0), Ok(own), "who is there goes on");
    assert!(desk.shard.held_bytes() > idle);
    desk.shard.others_hold(config.max_node_bytes * 2);
    assert_eq!(desk.add(own, 1, V0), Err(Full));
    assert_eq!(desk.end(own, true, V0), Ok(own));
    desk.mark();
    assert_eq!(desk.shard.held_bytes(), idle);
    assert_eq!(Desk::on(desk.log.clone()).shard.held_bytes(), idle);
    let step = desk.shard.tick(Now {
        wall_ms: config.id_expiration_ms,
        steady_ms: config.id_expiration_ms,
    });
    desk.take(step);
    assert_eq!(desk.shard.held_bytes(), 0);
}

#[test]
fn an_abort_that_takes_the_very_last_epoch_gives_its_producer_another_id() {
    let mut first = Desk::new();
    while first.init(None).unwrap().1 < i16::MAX - 1 {}
    let (last, beyond) = ((101, i16::MAX - 1), (101, i16::MAX));
    type Ask = fn(&mut Desk, (i64, i16)) -> Told;
    let asks: [Ask; 2] = [
        |desk, own| desk.end(own, false, V2),
        |desk, own| desk.init(Some(own)),
    ];
    for ask in asks {
        let mut desk = Desk::on(first.log.last().cloned().into_iter().collect());
        desk.fresh = 101;
        desk.add(last, 0, V2).unwrap();
        desk.pass(70_000);
        assert_eq!(desk.endings[0].producer, identity(beyond));
        desk.mark();
        assert_eq!(desk.add(beyond, 0, V2), Err(Fenced));
        assert_eq!(desk.shard.verify(&add(beyond, 0, V2)), Err(Fenced));
        assert_eq!(ask(&mut desk, beyond), Err(Fenced));
        assert_eq!(ask(&mut desk, last), Ok((102, 0)));
        assert_eq!(ask(&mut desk, last), Ok((102, 0)), "asked for again");
        assert_eq!(desk.add((102, 0), 0, V2), Ok((102, 0)));
    }
}

/// A cluster that has this `transaction.version`, and nothing else.
#[derive(Debug)]
struct Speaks(TransactionVersion);

impl Catalog for Speaks {
    fn version(&self) -> i64 {
        0
    }

    fn topic(&self, _: &str) -> Option<TopicShape> {
        None
    }

    fn name(&self, _: Uuid) -> Option<Arc<str>> {
        None
    }

    fn matching(&self, _: &str) -> Vec<Arc<str>> {
        Vec::new()
    }

    fn transaction_version(&self) -> TransactionVersion {
        self.0
    }
}

#[test]
fn a_producer_of_the_first_protocol_recovers_its_epoch_where_the_cluster_speaks_the_second() {
    for (cluster, expected) in [(V2, Ok((101, 1))), (V0, Err(Fenced))] {
        for times_out in [true, false] {
            let config = TransactionConfig {
                catalog: Arc::new(Speaks(cluster)),
                ..TransactionConfig::default()
            };
            let mut desk = Desk::with(config, Vec::new());
            let own = desk.init(None).unwrap();
            desk.add(own, 0, V0).unwrap();
            match times_out {
                true => assert_eq!(desk.pass(70_000), None),
                false => assert_eq!(desk.init(Some(own)), Err(Concurrent)),
            }
            assert_eq!(desk.endings[0].version, cluster);
            desk.mark();
            assert_eq!(desk.end(own, true, V0), Err(Fenced));
            assert_eq!(desk.init(Some(own)), expected);
        }
    }
}

#[test]
fn the_next_transaction_waits_for_the_markers_and_begins_in_the_batch_that_completes_the_last() {
    for version in [V0, V2] {
        let mut desk = Desk::new();
        let own = desk.init(None).unwrap();
        desk.add(own, 0, version).unwrap();
        let next = desk.end(own, true, version).unwrap();
        desk.park(next, 1, version);
        desk.park(next, 2, version);
        let ending = desk.endings.remove(0);
        let mut step = desk.shard.marked(desk.now, &ending, ());
        assert!(step.answers.is_empty() && step.writes.len() == 1);
        let write = step.writes.remove(0);
        let states = write
            .records
            .iter()
            .map(|it| it.transaction.as_ref().unwrap().state);
        assert!(states.eq([TransactionState::CompleteCommit, TransactionState::Ongoing]));
        assert!(desk.shard.appended(desk.now, write, desk.end).answers.is_empty());
        let told = desk.shard.committed(desk.now, desk.end + 2).answers;
        assert_eq!(told, [((), Ok(identity(next))); 3]);
        let is_in = |partition| desk.shard.verify(&add(next, partition, version)).unwrap()[0];
        assert_eq!([0, 1, 2].map(is_in), [false, true, true]);
    }
}

#[test]
fn partitions_that_come_during_a_step_are_added_together_after_it() {
    let mut desk = Desk::new();
    let own = desk.init(None).unwrap();
    let held = desk.shard.add(desk.now, &add(own, 0, V2), ());
    desk.park(own, 1, V2);
    desk.park(own, 2, V2);
    assert_eq!(desk.take(held), Some(Ok(own)));
    assert_eq!(desk.shard.describe("id").unwrap().partitions.len(), 3);
    assert_eq!(desk.log.len(), 3);
}

#[test]
fn what_waits_for_a_step_is_bounded_in_time_and_number_and_told_of_a_resignation() {
    let mut desk = Desk::new();
    let own = desk.init(None).unwrap();
    desk.add(own, 0, V2).unwrap();
    let next = desk.end(own, true, V2).unwrap();
    (0..64).for_each(|partition| desk.park(next, partition, V2));
    assert_eq!(desk.add(next, 64, V2), Err(Concurrent));
    assert_eq!(desk.pass(100), Some(Err(Concurrent)));
    desk.park(next, 0, V2);
    assert_eq!(desk.shard.resign(), [((), Err(NotCoordinator))]);
}
