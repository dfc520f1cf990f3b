//! Groups of the consumer protocol, request by request.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use coordinator::{
    Answer, Catalog, CommitOffsets, ConsumerHeartbeat, GroupConfig, GroupError, GroupShard, Machine,
    Membership, Now, OffsetToCommit, Record, RecordBytes, Sight, Step, StreamsSettings, Timing, TopicShape,
    Viewer, Write, WriteError,
};
use model::Uuid;

pub(crate) const SESSION_MS: i32 = 10_000;

/// Topics whose names are a letter, and their sizes. A pattern is the letters that it matches.
#[derive(Debug, Default)]
pub(crate) struct Topics {
    pub(crate) sizes: Mutex<BTreeMap<u8, i32>>,
    pub(crate) streams: Mutex<StreamsSettings>,
    hides: Mutex<bool>,
    assignment_interval_ms: i32,
}

impl Catalog for Topics {
    fn version(&self) -> i64 {
        self.sizes.lock().unwrap().values().sum::<i32>().into()
    }

    fn topic(&self, name: &str) -> Option<TopicShape> {
        let letter = name.as_bytes()[0];
        let partitions = *self.sizes.lock().unwrap().get(&letter)?;
        Some(TopicShape {
            id: Uuid([letter; 16]),
            partitions,
        })
    }

    fn name(&self, id: Uuid) -> Option<Arc<str>> {
        Some(char::from(id.0[0]).to_string().into())
    }

    fn matching(&self, pattern: &str) -> Vec<Arc<str>> {
        letters(pattern)
            .filter(|name| self.topic(name).is_some())
            .collect()
    }

    fn hides_topics(&self) -> bool {
        *self.hides.lock().unwrap()
    }

    fn streams(&self, group: &str) -> StreamsSettings {
        StreamsSettings {
            timing: self.timing(group),
            ..self.streams.lock().unwrap().clone()
        }
    }

    fn timing(&self, _: &str) -> Timing {
        Timing {
            session_timeout_ms: SESSION_MS,
            heartbeat_interval_ms: 1_000,
            assignment_interval_ms: self.assignment_interval_ms,
        }
    }
}

pub(crate) fn letters(text: &str) -> impl Iterator<Item = Arc<str>> {
    text.chars().map(|letter| letter.to_string().into())
}

/// A shard whose log does what it is told, when it is told.
pub(crate) struct Host {
    pub(crate) shard: GroupShard<usize>,
    pub(crate) topics: Arc<Topics>,
    pub(crate) now: Now,
    pub(crate) answers: Vec<(usize, Answer)>,
    config: GroupConfig,
    writes: VecDeque<Write>,
    log: Vec<RecordBytes>,
    committed: usize,
}

impl Host {
    /// With the topic `t` of four partitions.
    pub(crate) fn new(config: GroupConfig, assignment_interval_ms: i32) -> Host {
        let topics = Arc::new(Topics {
            sizes: Mutex::new([(b't', 4)].into()),
            streams: Mutex::default(),
            hides: Mutex::default(),
            assignment_interval_ms,
        });
        let config = GroupConfig {
            catalog: topics.clone(),
            ..config
        };
        let mut host = Host {
            shard: GroupShard::new(config.clone()),
            topics,
            now: Now::default(),
            answers: Vec::new(),
            config,
            writes: VecDeque::new(),
            log: Vec::new(),
            committed: 0,
        };
        host.decide(|shard, now| shard.activate(now));
        host
    }

    pub(crate) fn decide(&mut self, act: impl FnOnce(&mut GroupShard<usize>, Now) -> Step<usize>) {
        let step = act(&mut self.shard, self.now);
        self.answers.extend(step.answers);
        self.writes.extend(step.writes);
    }

    /// The next write gets into the log, or fails.
    pub(crate) fn append(&mut self, error: Option<WriteError>) {
        self.writes.retain(|write| !self.shard.is_withdrawn(write));
        let Some(write) = self.writes.pop_front() else {
            return;
        };
        if let Some(error) = error {
            return self.decide(|shard, now| shard.append_failed(now, write, error));
        }
        let first = self.log.len() as i64;
        self.log
            .extend(write.records.iter().map(|record| record.encode().unwrap()));
        self.decide(|shard, now| shard.appended(now, write, first));
    }

    pub(crate) fn commit(&mut self) {
        self.committed = self.log.len();
        let end = self.log.len() as i64;
        self.decide(|shard, now| shard.committed(now, end));
    }

    pub(crate) fn flush(&mut self) {
        self.commit();
        while !self.writes.is_empty() {
            self.append(None);
            self.commit();
        }
    }

    pub(crate) fn pass(&mut self, ms: i64) {
        self.now.steady_ms += ms;
        self.now.wall_ms += ms;
        if self
            .shard
            .next_deadline()
            .is_some_and(|at| at <= self.now.steady_ms)
        {
            self.decide(|shard, now| shard.tick(now));
        }
    }

    /// Another takes over, with what compaction leaves of what is committed.
    pub(crate) fn fail_over(&mut self) {
        self.answers.extend(self.shard.resign());
        self.writes.clear();
        self.log.truncate(self.committed);
        self.shard = GroupShard::new(self.config.clone());
        for (key, value) in self.log.iter().cloned().collect::<BTreeMap<_, _>>() {
            self.shard
                .load(0, None, Record::decode(Some(&key), value.as_ref()).unwrap());
        }
        self.decide(|shard, now| shard.activate(now));
    }

    fn send(&mut self, request: &ConsumerHeartbeat) {
        self.decide(|shard, now| shard.consumer_heartbeat(now, request, 0));
    }

    fn told(&mut self) -> String {
        self.flush();
        let show = |(_, answer)| match answer {
            Answer::Membership(Ok(Membership {
                epoch,
                assignment: None,
                ..
            })) => format!("{epoch}"),
            Answer::Membership(Ok(Membership {
                epoch,
                assignment: Some(all),
                ..
            })) => {
                format!("{epoch} {:?}", all.iter().map(|it| it.1).collect::<Vec<_>>())
            }
            Answer::Membership(Err(error)) | Answer::Commit(Err(error)) | Answer::Delete(Err(error)) => {
                format!("{error:?}")
            }
            _ => "done".to_owned(),
        };
        self.answers.drain(..).map(show).collect::<Vec<_>>().join(", ")
    }

    #[track_caller]
    fn expect(&mut self, request: ConsumerHeartbeat, expected: &str) {
        self.send(&request);
        assert_eq!(self.told(), expected);
    }

    pub(crate) fn commit_offset(&mut self, member: &str, generation: i32, partition: i32) -> String {
        let offset = OffsetToCommit {
            topic: "t".into(),
            topic_id: T,
            partition,
            offset: 1,
            leader_epoch: None,
            metadata: "".into(),
        };
        let request = CommitOffsets {
            group: "g".into(),
            generation,
            member: member.into(),
            instance: None,
            knows_member_epochs: true,
            retention_ms: None,
            offsets: vec![offset],
        };
        self.decide(|shard, now| shard.commit(now, request, 0));
        self.told()
    }

    fn plan(&mut self) {
        let plan = self.shard.planning("g").unwrap().run();
        self.decide(|shard, now| shard.planned(now, plan));
    }
}

const T: Uuid = Uuid([b't'; 16]);

fn beat(member: &str, epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group: "g".into(),
        member: member.into(),
        epoch,
        ..ConsumerHeartbeat::default()
    }
}

fn owns(member: &str, epoch: i32, indexes: &[i32]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        owned: Some(indexes.iter().map(|index| (T, *index)).collect()),
        ..beat(member, epoch)
    }
}

fn joins(member: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        rebalance_timeout_ms: Some(3_000),
        topics: Some(Arc::new(letters("t").collect())),
        ..owns(member, 0, &[])
    }
}

fn by_pattern(member: &str, pattern: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        topics: None,
        pattern: Some(pattern.into()),
        ..joins(member)
    }
}

fn as_static(request: ConsumerHeartbeat) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        instance: Some("i".into()),
        ..request
    }
}

fn host() -> Host {
    Host::new(GroupConfig::default(), 0)
}

/// `a` was told to give two partitions up for `b`.
fn revoking() -> Host {
    let mut host = host();
    host.expect(joins("a"), "2 [0, 1, 2, 3]");
    host.expect(joins("b"), "3 []");
    host.expect(beat("a", 2), "2 [0, 1]");
    host
}

#[test]
fn a_partition_goes_to_its_new_owner_when_the_old_one_has_let_go() {
    let mut host = revoking();
    host.expect(beat("a", 2), "2");
    host.expect(owns("a", 2, &[0, 1, 2]), "2");
    host.fail_over();
    host.expect(beat("b", 3), "3");
    host.expect(owns("a", 2, &[0, 1]), "3");
    host.expect(beat("b", 3), "3 [2, 3]");
    assert_eq!(host.shard.describe_consumers("g").unwrap().state, "Stable");
}

#[test]
fn a_member_that_is_revoking_loses_a_topic_as_soon_as_it_unsubscribes() {
    let mut host = revoking();
    let unsubscribes = ConsumerHeartbeat {
        topics: Some(Arc::default()),
        ..beat("a", 2)
    };
    host.expect(unsubscribes, "2 []");
    host.expect(owns("a", 2, &[0]), "2");
    host.expect(beat("b", 3), "4");
    host.expect(owns("a", 2, &[]), "4");
    host.expect(beat("b", 4), "4 [0, 1, 2, 3]");
}

#[test]
fn a_first_member_without_topics_raises_the_epoch_only_by_changing_the_groups_assignor() {
    let joins_with = |assignor: Option<&str>| ConsumerHeartbeat {
        topics: Some(Arc::default()),
        assignor: assignor.map(Arc::from),
        ..joins("a")
    };
    host().expect(joins_with(Some("range")), "2 []");
    let mut host = host();
    host.expect(joins_with(None), "1 []");
    host.expect(joins_with(Some("uniform")), "1 []");
    host.expect(joins_with(Some("range")), "2 []");
}

#[test]
fn the_assignment_epoch_of_an_empty_group_is_its_group_epoch() {
    let mut host = host();
    host.expect(joins("a"), "2 [0, 1, 2, 3]");
    host.expect(beat("a", -1), "-1");
    let group = host.shard.describe_consumers("g").unwrap();
    assert_eq!((group.epoch, group.assignment_epoch), (3, 3));
}

#[test]
fn who_does_not_let_go_in_time_is_out_however_alive() {
    let mut host = revoking();
    host.pass(2_999);
    host.expect(beat("a", 2), "2");
    host.pass(1);
    host.expect(beat("a", 2), "UnknownMember");
    host.expect(beat("b", 3), "4 [0, 1, 2, 3]");
}

#[test]
fn the_epoch_before_will_do_for_who_claims_nothing_of_others() {
    let mut host = revoking();
    host.expect(owns("a", 2, &[0, 1]), "3");
    host.expect(owns("a", 2, &[0, 1]), "3 [0, 1]");
    for wrong in [
        owns("a", 2, &[0, 2]),
        beat("a", 2),
        owns("a", 1, &[]),
        owns("a", 4, &[]),
    ] {
        host.expect(wrong, "FencedMemberEpoch");
    }
}

#[test]
fn a_commit_of_an_older_epoch_counts_for_partitions_that_were_had_ever_since() {
    let mut host = revoking();
    assert_eq!(host.commit_offset("a", 2, 3), "done");
    host.expect(owns("a", 2, &[0, 1]), "3");
    assert_eq!(host.commit_offset("a", 2, 0), "done");
    for (epoch, partition) in [(2, 3), (1, 0), (4, 0)] {
        assert_eq!(host.commit_offset("a", epoch, partition), "StaleMemberEpoch");
    }
    assert_eq!(host.commit_offset("", -1, 0), "UnknownMember");
}

#[test]
fn a_static_member_gets_its_partitions_back_and_has_no_double() {
    let mut host = host();
    host.expect(as_static(joins("a")), "2 [0, 1, 2, 3]");
    host.expect(as_static(joins("b")), "UnreleasedInstance");
    host.expect(as_static(beat("a", -2)), "-2");
    host.expect(as_static(joins("b")), "2 [0, 1, 2, 3]");
    host.expect(as_static(beat("a", 2)), "FencedInstance");
    host.pass(SESSION_MS.into());
    host.expect(as_static(joins("c")), "4 [0, 1, 2, 3]");
}

#[test]
fn nobody_is_told_what_is_not_committed_and_a_failed_write_takes_later_ones_along() {
    let mut host = host();
    for member in ["a", "a", "b", "c"] {
        host.send(&joins(member));
    }
    host.append(None);
    assert_eq!(host.answers, []);
    host.append(Some(WriteError::Storage));
    assert_eq!(
        host.told(),
        "Write(Storage), Write(Storage), 2 [0, 1, 2, 3], 2 [0, 1, 2, 3]"
    );
    let before = host.shard.describe_consumers("g").unwrap();
    assert_eq!((before.epoch, before.members.len()), (2, 1));
    host.fail_over();
    assert_eq!(host.shard.describe_consumers("g"), Ok(before));
}

#[test]
fn who_joins_within_the_interval_is_assigned_together() {
    let mut host = Host::new(GroupConfig::default(), 1_000);
    host.expect(joins("a"), "2 [0, 1, 2, 3]");
    for member in ["b", "c", "d"] {
        host.expect(joins(member), "2 []");
    }
    host.pass(1_000);
    host.expect(owns("a", 2, &[]), "5 [0]");
}

#[test]
fn patterns_are_matched_by_the_host_and_again_when_topics_come() {
    let mut host = host();
    host.expect(by_pattern("a", "tu"), "1 []");
    host.plan();
    host.expect(beat("a", 1), "2 [0, 1, 2, 3]");
    assert!(host.shard.planning("g").is_none());
    host.topics.sizes.lock().unwrap().insert(b'u', 1);
    host.expect(beat("a", 2), "2");
    host.plan();
    host.expect(beat("a", 2), "3 [0, 1, 2, 3, 0]");
}

#[test]
fn a_plan_from_before_a_group_was_empty_does_not_starve_its_next_member() {
    let mut host = host();
    host.expect(by_pattern("a", "tu"), "1 []");
    host.plan();
    host.expect(beat("a", 1), "2 [0, 1, 2, 3]");
    host.topics.sizes.lock().unwrap().insert(b'x', 1);
    host.expect(beat("a", 2), "2");
    let stale = host.shard.planning("g").unwrap().run();
    host.expect(beat("a", -1), "-1");
    host.expect(by_pattern("b", "tu"), "3 []");
    host.decide(|shard, now| shard.planned(now, stale));
    host.pass(1_000);
    host.plan();
    host.expect(beat("b", 3), "4 [0, 1, 2, 3]");
}

/// Sees the topics of these letters.
#[derive(Debug)]
struct Sees(&'static str);

impl Sight for Sees {
    fn sees(&self, topic: &str) -> bool {
        self.0.contains(topic)
    }
}

#[test]
fn a_pattern_gives_each_member_what_it_sees_and_more_when_the_rules_change() {
    let mut host = host();
    *host.topics.hides.lock().unwrap() = true;
    host.topics.sizes.lock().unwrap().insert(b'u', 1);
    let seeing = |request: ConsumerHeartbeat, rules_version, topics| ConsumerHeartbeat {
        viewer: Some(Viewer {
            who: request.member.clone(),
            rules_version,
            sight: Arc::new(Sees(topics)),
        }),
        ..request
    };
    let targets = |host: &Host| {
        let members = host.shard.describe_consumers("g").unwrap().members;
        Vec::from_iter(members.iter().map(|it| it.target.len()))
    };
    host.expect(seeing(by_pattern("a", "tu"), 0, "u"), "1 []");
    host.plan();
    host.expect(seeing(beat("a", 1), 0, "u"), "2 [0]");
    assert!(host.shard.planning("g").is_none());
    host.expect(seeing(by_pattern("b", "tu"), 0, "t"), "2 []");
    host.plan();
    assert_eq!(targets(&host), [1, 4]);
    // The pattern matches the same for the group as a whole.
    host.expect(seeing(beat("a", 2), 1, "tu"), "3");
    host.plan();
    assert!(targets(&host)[0] > 1, "{:?}", targets(&host));
}

#[test]
fn a_group_is_bounded_in_members_bytes_and_patterns() {
    let mut few = Host::new(
        GroupConfig {
            max_consumer_members: 1,
            max_group_bytes: 9_000,
            ..GroupConfig::default()
        },
        0,
    );
    few.expect(by_pattern("a", &"x".repeat(9_001)), "GroupFull");
    assert_eq!(few.shard.describe_consumers("g"), Err(GroupError::GroupNotFound));
    few.expect(joins("a"), "2 [0, 1, 2, 3]");
    few.expect(joins("b"), "GroupFull");
    let mut host = host();
    for name in (0..GroupConfig::MAX_PATTERNS).map(|number| number.to_string()) {
        host.expect(by_pattern(&name, &name), "1 []");
    }
    host.expect(by_pattern("a", "t"), "GroupFull");
}

#[test]
fn equal_subscriptions_are_held_once_and_a_plan_needs_room() {
    let mut host = Host::new(
        GroupConfig {
            max_group_bytes: 40_000,
            ..GroupConfig::default()
        },
        0,
    );
    for member in 0..10 {
        let topics = Some(Arc::new((0..300).map(|it| it.to_string().into()).collect()));
        host.expect(
            ConsumerHeartbeat {
                topics,
                ..joins(&member.to_string())
            },
            &format!("{} []", member + 2),
        );
    }
    host.topics.sizes.lock().unwrap().insert(b't', 500);
    host.expect(joins("a"), "11 []");
    assert!(host.shard.planning("g").is_none() && host.shard.held_bytes() < 40_000);
}

#[test]
fn ten_thousand_members_are_assigned_off_the_shard_and_expire_together() {
    let mut host = Host::new(GroupConfig::default(), 1_000);
    host.topics.sizes.lock().unwrap().insert(b't', 20_000);
    for member in 0..10_000 {
        host.expect(joins(&member.to_string()), "1 []");
    }
    host.plan();
    let members = host.shard.describe_consumers("g").unwrap().members;
    assert!(members.iter().all(|it| it.target.len() == 2));
    host.pass(SESSION_MS.into());
    // In portions, with no time between them.
    (0..100).for_each(|_| host.pass(0));
    assert_eq!(host.shard.held_bytes(), 2_048 + "g".len());
}

#[test]
fn a_group_without_members_counts_until_it_is_deleted() {
    let mut host = host();
    host.expect(joins("a"), "2 [0, 1, 2, 3]");
    host.pass(SESSION_MS.into());
    assert!(host.shard.held_bytes() > 0);
    host.decide(|shard, now| shard.delete(now, &"g".into(), 0));
    assert_eq!(host.shard.held_bytes(), 0);
}

#[test]
fn a_group_is_deleted_when_nobody_is_in_it_and_leaves_no_record() {
    let mut host = host();
    host.expect(joins("a"), "2 [0, 1, 2, 3]");
    host.decide(|shard, now| shard.delete(now, &"g".into(), 0));
    host.expect(beat("a", -1), "NonEmptyGroup, -1");
    host.decide(|shard, now| shard.delete(now, &"g".into(), 0));
    assert_eq!(host.told(), "done");
    host.expect(beat("a", 2), "GroupNotFound");
    let compacted: BTreeMap<_, _> = host.log.into_iter().collect();
    assert!(compacted.values().all(Option::is_none));
}
