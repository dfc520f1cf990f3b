//! Offsets past their retention and groups without offsets (KIP-211, rules 145 and 146).

use bytes::{BufMut, Bytes, BytesMut};
use coordinator::{
    CommitOffsets, FetchOffsets, GroupConfig, GroupShard, Machine, Now, OffsetToCommit, Stability, Write,
    WriteError,
};
use model::Uuid;

use crate::stage::{Stage, check_with};

fn quick() -> GroupConfig {
    GroupConfig {
        initial_rebalance_delay_ms: 0,
        offsets_retention_ms: 10_000,
        offsets_retention_check_interval_ms: 1_000,
        ..GroupConfig::default()
    }
}

fn check(script: &str) {
    check_with(quick(), script);
}

#[test]
fn offsets_of_nobody_expire_by_their_own_age() {
    check(
        "
at 500
a: commit t-0=5
    log: g t-0=5
    a: ok
at 5500
a: commit t-1=5
    log: g t-1=5
    a: ok
at 10999
at 11000
    log: g t-0 gone
at 16000
    log: g t-1 gone
list
",
    );
}

#[test]
fn offsets_of_a_group_expire_after_its_last_member_left() {
    check(
        "
a: join v3 session=100000
    a: joined 1 range leader=a1 [a1]
    log: g 0 []
a: sync a1 1 a1=x
    log: g 1 [a1=x]
    a: synced \"x\" consumer range
a: commit a1 1 t-0=5
    log: g t-0=5
    a: ok
at 50500
a: leave a1
    log: g 2 []
    a: a1 left
at 60999
at 61000
    log: g t-0 gone
    log: g gone
list
",
    );
}

#[test]
fn a_retention_of_the_clients_own_counts_for_its_offsets() {
    check(
        "
a: commit t-0=5 retention=3000
    log: g t-0=5
    a: ok
a: commit t-1=5 retention=30000
    log: g t-1=5
    a: ok
at 3000
    log: g t-0 gone
at 29999
at 30000
    log: g t-1 gone
",
    );
}

#[test]
fn an_empty_group_without_offsets_goes_at_the_next_round() {
    check(
        "
given a
a: leave a1
    log: g 2 []
    a: a1 left
at 1000
    log: g gone
list
",
    );
}

#[test]
fn a_group_that_somebody_may_come_back_to_stays() {
    check(
        "
a: join session=6000
    log: g 0 []
    a: MemberIdRequired a1
at 5999
list
    g \"\" Empty classic
at 6000
    log: g gone
",
    );
}

#[test]
fn an_offset_on_its_way_keeps_the_group_from_being_swept() {
    check(
        "
a: commit t-0=5
    log: g t-0=5
    a: ok
at 9999
hold
a: commit t-0=6
    log: g t-0=6
at 10000
release
    a: ok
at 19000
at 20000
    log: g t-0 gone
",
    );
}

#[test]
fn a_commit_behind_the_tombstone_stays() {
    check(
        "
a: commit t-0=5
    log: g t-0=5
    a: ok
at 9999
hold
at 10000
    log: g t-0 gone
a: commit t-0=6
    log: g t-0=6
release
    a: ok
a: fetch t-0
    a: t-0=6
restart
a: fetch t-0
    a: t-0=6
",
    );
}

#[test]
fn a_group_that_is_entered_while_its_tombstone_is_on_the_way_lives_on() {
    check(
        "
given a
a: leave a1
    log: g 2 []
    a: a1 left
hold
at 1000
    log: g gone
b: join v3
    b: joined 3 range leader=b1 [b1]
release
b: sync b1 3 b1=x
    log: g 3 [b1=x]
    b: synced \"x\" consumer range
restart
heartbeat b1 3
    ok
",
    );
}

#[test]
fn tombstones_are_written_in_batches_of_a_bounded_size() {
    let mut stage = Stage::new(quick());
    let places: Vec<String> = (0..1_200).map(|partition| format!("t-{partition}=1")).collect();
    stage.run(&format!("a: commit {}", places.join(" ")));
    let held = stage.shard.tick(coordinator::Now {
        wall_ms: 20_000,
        steady_ms: 20_000,
    });
    let sizes: Vec<usize> = held.writes.iter().map(|write| write.records.len()).collect();
    assert_eq!(sizes, [500, 500, 200]);
}

#[test]
fn a_stable_consumer_group_keeps_the_offsets_of_the_topics_it_subscribes_to() {
    let mut stage = Stage::new(quick());
    let wants = coordinator::Protocol {
        name: "range".into(),
        metadata: subscription_bytes("used"),
    };
    stage.join_offering(vec![wants]);
    stage.run("a: sync a1 1 a1=x");
    stage.run("a: commit a1 1 used-0=5 unused-0=5");
    stage.output.clear();
    for at in [9_000, 18_000] {
        stage.advance(at);
        stage.run("heartbeat a1 1");
    }
    assert_eq!(stage.output, ["ok", "log: g unused-0 gone", "ok"]);
}

pub(crate) fn subscription_bytes(topic: &str) -> Bytes {
    // -1 is no UTF-8, so the text of a script cannot carry it.
    let mut bytes = BytesMut::new();
    bytes.put_i16(1);
    bytes.put_i32(1);
    bytes.put_i16(topic.len() as i16);
    bytes.put_slice(topic.as_bytes());
    bytes.put_i32(-1);
    bytes.put_i32(0);
    bytes.freeze()
}

#[test]
fn a_stable_group_whose_subscription_cannot_be_read_keeps_all() {
    check(
        "
a: join v3 session=100000 offers=range:?
    a: joined 1 range leader=a1 [a1=?]
    log: g 0 []
a: sync a1 1 a1=x
    log: g 1 [a1=x]
    a: synced \"x\" consumer range
a: commit a1 1 t-0=5
    log: g t-0=5
    a: ok
at 50000
",
    );
}

#[test]
fn a_deleted_topic_takes_its_offsets_along() {
    check(
        "
a: commit id=1 t-0=5 t-1=5 u-0=5
    log: g t-0=5
    log: g t-1=5
    log: g u-0=5
    a: ok ok ok
b: commit g=h t-0=5
    log: h t-0=5
    b: ok
c: commit g=i id=2 t-0=5
    log: i t-0=5
    c: ok
topic-deleted t id=1
    log: g t-0 gone
    log: g t-1 gone
    log: h t-0 gone
list
    g \"\" Empty classic
    i \"\" Empty classic
",
    );
}

#[test]
fn offsets_of_a_deleted_topic_do_not_come_back_with_a_commit_that_was_under_way() {
    check(
        "
hold
a: commit id=1 t-0=5
    log: g t-0=5
topic-deleted t id=1
    log: g t-0 gone
release
    a: ok
b: fetch t-0
    b: t-0=none
",
    );
}

#[test]
fn a_deleted_topic_leaves_what_is_committed_for_its_successor() {
    check(
        "
a: commit id=1 t-0=5 t-1=5
    log: g t-0=5
    log: g t-1=5
    a: ok ok
hold
b: commit id=2 t-0=7
    log: g t-0=7
topic-deleted t id=1
    log: g t-1 gone
release
    b: ok
b: fetch t-0 t-1
    b: t-0=7 t-1=none
",
    );
}

#[test]
fn a_group_that_was_forgotten_while_somebody_was_given_an_id_does_not_stay() {
    check(
        "
a: join v3
    a: joined 1 range leader=a1 [a1]
    log: g 0 []
a: leave a1
    log: g 2 []
    a: a1 left
hold
at 1000
    log: g gone
b: join
    b: MemberIdRequired b1
b: leave b1
    b: b1 left
release
list
",
    );
}

/// A shard whose host appends what it is given one by one, and commits at once.
struct Written {
    shard: GroupShard<&'static str>,
    now: Now,
    end: i64,
}

impl Written {
    fn new() -> Written {
        let mut shard = GroupShard::new(GroupConfig::default());
        let now = Now::default();
        assert!(shard.activate(now).writes.is_empty());
        Written { shard, now, end: 0 }
    }

    /// Decides on a commit for the topic `t` of an id.
    fn commit(&mut self, id: u8, offset: i64) -> Vec<Write> {
        let commit = OffsetToCommit {
            topic: "t".into(),
            topic_id: Uuid([id; 16]),
            partition: 0,
            offset,
            metadata: "".into(),
            leader_epoch: None,
        };
        let request = CommitOffsets {
            group: "g".into(),
            generation: -1,
            member: "".into(),
            instance: None,
            knows_member_epochs: true,
            retention_ms: None,
            offsets: vec![commit],
        };
        self.shard.commit(self.now, request, "commit").writes
    }

    fn delete(&mut self, id: u8) -> Vec<Write> {
        let deleted = self.shard.topic_deleted(self.now, &"t".into(), Uuid([id; 16]));
        deleted.writes
    }

    fn append(&mut self, writes: Vec<Write>) {
        for write in writes {
            let count = write.records.len() as i64;
            let appended = self.shard.appended(self.now, write, self.end);
            self.end += count;
            let committed = self.shard.committed(self.now, self.end);
            assert!(appended.writes.is_empty() && committed.writes.is_empty());
        }
    }

    /// The log takes none of them; what is written instead.
    fn refuse(&mut self, writes: Vec<Write>) -> Vec<Write> {
        let refused = writes.into_iter().flat_map(|write| {
            let step = self.shard.append_failed(self.now, write, WriteError::TooLarge);
            step.writes
        });
        refused.collect()
    }

    fn sweep(&mut self) -> Vec<Write> {
        self.now.steady_ms += GroupConfig::default().offsets_retention_check_interval_ms;
        self.shard.tick(self.now).writes
    }

    fn has(&mut self, offset: i64) -> bool {
        let fetch = FetchOffsets {
            group: "g".into(),
            member: None,
            topics: None,
            stability: Stability::Any,
        };
        let answers = self.shard.fetch(self.now, fetch, "fetch").answers;
        format!("{answers:?}").contains(&format!("offset: {offset},"))
    }
}

#[test]
fn offsets_of_a_deleted_topic_go_though_the_commit_that_was_to_replace_them_failed() {
    let mut stage = Written::new();
    let first = stage.commit(1, 5);
    stage.append(first);
    let late = stage.commit(2, 7);
    assert!(stage.delete(1).is_empty(), "the commit under way replaces it");
    let instead = stage.refuse(late);
    stage.append(instead);
    assert!(!stage.has(5));
    // What is committed for the topic of now stays.
    let next = stage.commit(2, 9);
    stage.append(next);
    assert!(stage.sweep().is_empty() && stage.has(9));
}

#[test]
fn offsets_of_a_deleted_topic_are_forgotten_later_where_the_log_did_not_take_it() {
    let mut stage = Written::new();
    let first = stage.commit(1, 5);
    stage.append(first);
    let tombstones = stage.delete(1);
    assert!(stage.refuse(tombstones).is_empty(), "not at once, for ever");
    assert!(stage.has(5));
    let again = stage.sweep();
    stage.append(again);
    assert!(!stage.has(5) && stage.sweep().is_empty());
}
