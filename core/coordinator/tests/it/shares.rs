//! Share groups and the share coordinator, request by request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use coordinator::{
    Answer, Catalog, CommitOffsets, ConsumerHeartbeat, EpochStart, Errand, GroupConfig, GroupError,
    GroupShard, Happening, Machine, Membership, NOT_BEGUN, OffsetToCommit, Setback, ShareAnswer, ShareConfig,
    ShareHeartbeat, ShareKey, ShareShard, ShareStateError, StateBatch, StateChange, StateRequest, TopicShape,
    WriteError,
};
use model::Uuid;

use crate::consumers::letters;
use crate::hosted::Hosted;

pub(crate) type Groups = Hosted<GroupShard<usize>>;
pub(crate) type States = Hosted<ShareShard<usize>>;

const T: Uuid = Uuid([1; 16]);

/// Topics by name, and how often they have changed.
#[derive(Debug, Default)]
pub(crate) struct Topics(Mutex<(BTreeMap<Arc<str>, TopicShape>, u8)>);

impl Topics {
    /// Makes a topic, or adds partitions to it.
    pub(crate) fn grow(&self, name: &str, more: i32) {
        let (topics, changes) = &mut *self.0.lock().unwrap();
        *changes += 1;
        let id = Uuid([*changes; 16]);
        topics
            .entry(name.into())
            .or_insert(TopicShape { id, partitions: 0 })
            .partitions += more;
    }

    pub(crate) fn delete(&self, name: &str) -> Option<Uuid> {
        let (topics, changes) = &mut *self.0.lock().unwrap();
        *changes += 1;
        Some(topics.remove(name)?.id)
    }
}

impl Catalog for Topics {
    fn version(&self) -> i64 {
        self.0.lock().unwrap().1.into()
    }

    fn topic(&self, name: &str) -> Option<TopicShape> {
        self.0.lock().unwrap().0.get(name).copied()
    }

    fn name(&self, id: Uuid) -> Option<Arc<str>> {
        let topics = self.0.lock().unwrap();
        topics
            .0
            .iter()
            .find(|(_, topic)| topic.id == id)
            .map(|(name, _)| name.clone())
    }

    fn matching(&self, _: &str) -> Vec<Arc<str>> {
        Vec::new()
    }
}

/// Both machines, and the topic `t` of two partitions.
pub(crate) fn stage() -> (Groups, States, Arc<Topics>) {
    let topics = Arc::new(Topics::default());
    topics.grow("t", 2);
    let groups = GroupConfig {
        catalog: topics.clone(),
        max_share_members: 4,
        ..GroupConfig::default()
    };
    let states = ShareConfig {
        catalog: topics.clone(),
        updates_per_snapshot: 3,
        cold_interval_ms: 20_000,
        ..ShareConfig::default()
    };
    (Hosted::new(groups), Hosted::new(states), topics)
}

pub(crate) fn heartbeat(member: &str, epoch: i32, topics: &str) -> ShareHeartbeat {
    ShareHeartbeat {
        group: "g".into(),
        member: member.into(),
        epoch,
        topics: (!topics.is_empty()).then(|| Arc::new(letters(topics).collect())),
        ..ShareHeartbeat::default()
    }
}

pub(crate) fn acknowledge(
    state_epoch: i32,
    leader_epoch: i32,
    start_offset: i64,
    offset: i64,
) -> StateRequest {
    StateRequest::Write(StateChange {
        state_epoch,
        leader_epoch,
        start_offset,
        delivery_complete_count: 1,
        batches: vec![StateBatch {
            first_offset: offset,
            last_offset: offset,
            delivery_state: 2,
            delivery_count: 1,
        }],
    })
}

/// The epoch, the partitions if they are told, and when to come again.
fn beat(groups: &mut Groups, member: &str, epoch: i32, topics: &str) -> String {
    match groups.call(|shard, now| shard.share_heartbeat(now, &heartbeat(member, epoch, topics), 0)) {
        Answer::Membership(Ok(Membership {
            epoch,
            heartbeat_interval_ms,
            assignment,
        })) => {
            let told = assignment.map(|all| format!(" {:?}", Vec::from_iter(all.iter().map(|it| it.1))));
            format!("{epoch}{} in {heartbeat_interval_ms}", told.unwrap_or_default())
        }
        Answer::Membership(Err(error)) => format!("{error:?}"),
        other => panic!("{other:?}"),
    }
}

fn errand_of(answer: Answer) -> Errand {
    match answer {
        Answer::Errand(Ok(Some(errand))) => errand,
        other => panic!("{other:?}"),
    }
}

/// The errand that the group has called for.
fn fetch(groups: &mut Groups) -> Errand {
    assert!(
        groups
            .events
            .drain(..)
            .any(|event| event.what == Happening::ErrandDue)
    );
    errand_of(groups.call(|shard, now| shard.share_errand(now, &"g".into(), 0)))
}

fn report(groups: &mut Groups, errand: &Errand, setback: Option<Setback>) {
    let setbacks = setback.map(|setback| ((T, 0), setback)).into_iter().collect();
    let answer = groups.call(|shard, now| shard.share_errand_done(now, errand, &setbacks, 0));
    assert_eq!(answer, Answer::Errand(Ok(None)));
}

/// A group whose member `a` reads `t`, at epoch 3.
fn reading() -> (Groups, Arc<Topics>) {
    let (mut groups, _, topics) = stage();
    assert_eq!(beat(&mut groups, "a", 0, "t"), "2 [] in 100");
    let errand = fetch(&mut groups);
    report(&mut groups, &errand, None);
    assert_eq!(beat(&mut groups, "a", 2, ""), "3 [0, 1] in 5000");
    (groups, topics)
}

fn delete(groups: &mut Groups) -> Answer {
    groups.call(|shard, now| shard.delete(now, &"g".into(), 0))
}

#[test]
fn the_assignment_epoch_of_an_empty_share_group_is_its_group_epoch() {
    let (mut groups, _) = reading();
    beat(&mut groups, "a", -1, "");
    let group = groups.shard.describe_shares("g").unwrap();
    assert_eq!((group.epoch, group.assignment_epoch), (4, 4));
    let offsets = [((T, 0), 7)].into();
    groups.call(|shard, now| shard.alter_share_offsets(now, &"g".into(), offsets, 0));
    let group = groups.shard.describe_shares("g").unwrap();
    assert_eq!((group.epoch, group.assignment_epoch), (5, 5));
}

#[test]
fn a_share_group_has_no_committed_offsets_whichever_member_asks() {
    let (mut groups, _) = reading();
    let fetch = coordinator::FetchOffsets {
        group: "g".into(),
        member: Some(("other".into(), 1)),
        topics: None,
        stability: coordinator::Stability::Any,
    };
    let answer = groups.call(|shard, now| shard.fetch(now, fetch, 0));
    assert_eq!(answer, Answer::Fetch(Ok(Vec::new())));
}

#[test]
fn a_member_that_missed_an_answer_is_told_again_and_one_of_another_epoch_is_fenced() {
    let (mut groups, _) = reading();
    assert_eq!(beat(&mut groups, "a", 3, ""), "3 in 5000");
    assert_eq!(beat(&mut groups, "a", 2, ""), "3 [0, 1] in 5000");
    assert_eq!(beat(&mut groups, "a", 1, ""), "FencedMemberEpoch");
    assert_eq!(beat(&mut groups, "a", 4, ""), "FencedMemberEpoch");
    assert_eq!(beat(&mut groups, "b", 3, ""), "UnknownMember");
    groups.pass(45_000);
    assert_eq!(beat(&mut groups, "a", 3, ""), "UnknownMember");
}

#[test]
fn who_joins_within_the_assignment_interval_is_taken_together_up_to_the_size_of_the_group() {
    let (mut groups, _) = reading();
    for member in ["b", "c", "d"] {
        assert_eq!(beat(&mut groups, member, 0, "t"), "3 [] in 100");
    }
    assert_eq!(beat(&mut groups, "e", 0, "t"), "GroupFull");
    groups.pass(1_000);
    let told = ["a", "b", "c", "d"].map(|member| beat(&mut groups, member, 3, ""));
    assert_eq!(
        told,
        ["6 [0] in 5000", "6 [0] in 5000", "6 [1] in 5000", "6 [1] in 5000"]
    );
}

#[test]
fn a_partition_is_assigned_only_once_it_has_state_and_the_next_coordinator_sees_to_that() {
    let (mut groups, topics) = reading();
    topics.grow("t", 1);
    groups.pass(1_000);
    assert_eq!(beat(&mut groups, "a", 3, ""), "4 in 100");
    let lost = fetch(&mut groups);
    groups.fail_over(0);
    groups.pass(0);
    assert!(!groups.shard.awaits(&lost));
    let errand = fetch(&mut groups);
    assert_eq!(errand.initialize, [((T, 2), 0)].into());
    report(&mut groups, &errand, None);
    assert_eq!(beat(&mut groups, "a", 4, ""), "5 [0, 1, 2] in 5000");
}

#[test]
fn case_74_only_partitions_that_are_added_to_a_topic_of_the_group_begin_at_their_first_record() {
    let (mut groups, _, topics) = stage();
    beat(&mut groups, "a", 0, "t");
    let first = fetch(&mut groups);
    assert_eq!(
        first.initialize,
        [((T, 0), NOT_BEGUN), ((T, 1), NOT_BEGUN)].into()
    );
    report(&mut groups, &first, Some(Setback::Unanswered));
    topics.grow("t", 1);
    groups.pass(1_000);
    beat(&mut groups, "a", 2, "");
    let second = fetch(&mut groups);
    assert_eq!(second.initialize, [((T, 0), NOT_BEGUN), ((T, 2), 0)].into());
}

#[test]
fn state_that_an_earlier_group_left_is_passed_by_a_later_epoch() {
    let (mut groups, ..) = stage();
    beat(&mut groups, "a", 0, "t");
    let first = fetch(&mut groups);
    report(&mut groups, &first, Some(Setback::Fenced));
    assert_eq!(
        beat(&mut groups, "a", 2, ""),
        "4 [1] in 5000",
        "no haste while errands fail"
    );
    groups.pass(1_000);
    let second = fetch(&mut groups);
    assert_eq!(
        (first.state_epoch, second.state_epoch, second.initialize.len()),
        (2, 4, 1)
    );
}

#[test]
fn a_deleted_topic_is_taken_away_and_forgotten() {
    let (mut groups, topics) = reading();
    topics.delete("t");
    groups.decide(|shard, now| shard.topic_deleted(now, &"t".into(), T));
    assert_eq!(
        groups.shard.describe_shares("g").unwrap().partitions,
        Arc::default()
    );
    assert_eq!(beat(&mut groups, "a", 3, ""), "3 [] in 100");
    groups.pass(1_000);
    assert_eq!(beat(&mut groups, "a", 3, ""), "4 in 5000");
}

#[test]
fn a_group_never_expires_and_is_deleted_only_after_its_state() {
    let (mut groups, _) = reading();
    assert_eq!(
        delete(&mut groups),
        Answer::Delete(Err(GroupError::NonEmptyGroup))
    );
    assert_eq!(beat(&mut groups, "a", -1, ""), "-1 in 0");
    groups.pass(1 << 40);
    let errand = errand_of(delete(&mut groups));
    assert_eq!(errand.delete, [(T, 0), (T, 1)].into());
    assert_eq!(delete(&mut groups), Answer::Delete(Err(GroupError::Busy)));
    report(&mut groups, &errand, None);
    assert_eq!(delete(&mut groups), Answer::Delete(Ok(())));
    groups.fail_over(0);
    assert_eq!(groups.shard.describe_shares("g"), Err(GroupError::GroupNotFound));
}

#[test]
fn a_topic_whose_state_is_being_deleted_begins_anew_only_after_that() {
    let (mut groups, _) = reading();
    beat(&mut groups, "a", -1, "");
    let topics = BTreeSet::from([T]);
    let errand =
        errand_of(groups.call(|shard, now| shard.delete_share_offsets(now, &"g".into(), &topics, 0)));
    groups.pass(1_000);
    assert_eq!(beat(&mut groups, "b", 0, "t"), "5 [] in 100");
    assert!(
        groups
            .shard
            .describe_shares("g")
            .unwrap()
            .partitions
            .initializing
            .is_empty()
    );
    report(&mut groups, &errand, None);
    beat(&mut groups, "b", 5, "");
    assert_eq!(fetch(&mut groups).initialize.len(), 2);
}

#[test]
fn a_share_group_and_one_of_another_kind_never_have_the_same_name() {
    let (mut groups, _) = reading();
    beat(&mut groups, "a", -1, "");
    let consumer = ConsumerHeartbeat {
        group: "g".into(),
        member: "c".into(),
        ..ConsumerHeartbeat::default()
    };
    let answer = groups.call(|shard, now| shard.consumer_heartbeat(now, &consumer, 0));
    assert_eq!(answer, Answer::Membership(Err(GroupError::NoConsumerGroup)));
    let commit = |groups: &mut Groups| groups.call(|shard, now| shard.commit(now, outsiders_commit(), 0));
    assert_eq!(
        commit(&mut groups),
        Answer::Commit(Err(GroupError::NoConsumerGroup))
    );
    let (mut groups, ..) = stage();
    assert_eq!(commit(&mut groups), Answer::Commit(Ok(vec![Ok(())])));
    assert_eq!(beat(&mut groups, "a", 0, "t"), "NoShareGroup");
}

#[test]
fn a_new_group_of_any_kind_stands_behind_the_tombstone_of_a_classic_one() {
    let consumer = ConsumerHeartbeat {
        group: "g".into(),
        member: "a".into(),
        ..ConsumerHeartbeat::default()
    };
    let worker = coordinator::StreamsHeartbeat {
        group: "g".into(),
        member: "a".into(),
        topology: Some(Arc::default()),
        ..Default::default()
    };
    let (now, shard) = (coordinator::Now::default(), || stage().0.shard);
    for step in [
        shard().share_heartbeat(now, &heartbeat("a", 0, "t"), 0),
        shard().alter_share_offsets(now, &"g".into(), [((T, 0), 0)].into(), 0),
        shard().consumer_heartbeat(now, &consumer, 0),
        shard().streams_heartbeat(now, &worker, 0),
    ] {
        let first = &step.writes[0].records[0];
        assert!(
            matches!(first, coordinator::Record::Group { metadata: None, .. }),
            "{first:?}"
        );
    }
}

#[test]
fn a_topic_that_appears_within_the_assignment_interval_takes_one_epoch() {
    let (mut groups, _, topics) = stage();
    assert_eq!(beat(&mut groups, "a", 0, "u"), "2 [] in 5000");
    topics.grow("u", 1);
    assert_eq!(beat(&mut groups, "a", 2, ""), "2 in 100");
    let errand = fetch(&mut groups);
    report(&mut groups, &errand, None);
    assert_eq!(beat(&mut groups, "a", 2, ""), "3 [0] in 5000");
}

#[test]
fn the_different_subscriptions_of_a_group_have_a_bound_on_their_names() {
    let (mut groups, ..) = stage();
    let mut subscribe = |member, set: usize| {
        let names = (0..34_000).map(|name| format!("{set}{name:05}").into());
        let request = ShareHeartbeat {
            topics: Some(Arc::new(names.collect())),
            ..heartbeat(member, 0, "")
        };
        let answer = groups.call(|shard, now| shard.share_heartbeat(now, &request, 0));
        answer != Answer::Membership(Err(GroupError::GroupFull))
    };
    let taken =
        [("a", 1), ("b", 2), ("c", 3), ("c", 1), ("b", 3)].map(|(member, set)| subscribe(member, set));
    assert_eq!(taken, [true, true, false, true, true]);
}

#[test]
fn the_operator_is_told_when_the_memory_of_the_node_keeps_a_member_out() {
    let (mut groups, _) = reading();
    let is_told = |groups: &Groups| groups.events.iter().any(|it| it.what == Happening::NodeFull);
    let told = ["b", "c", "d", "e"].map(|member| beat(&mut groups, member, 0, "t"));
    assert_eq!((&*told[3], is_told(&groups)), ("GroupFull", false));
    beat(&mut groups, "d", -1, "");
    groups.shard.others_hold(usize::MAX);
    assert_eq!(beat(&mut groups, "e", 0, "t"), "GroupFull");
    assert!(is_told(&groups));
}

#[test]
fn a_commit_that_no_log_would_take_is_refused_before_it_is_written() {
    let (mut groups, ..) = stage();
    let mut request = outsiders_commit();
    request.group = "g".repeat(1_000).into();
    request.offsets = vec![request.offsets[0].clone(); 70_000];
    let step = groups.shard.commit(groups.now, request, 0);
    assert!(step.writes.is_empty());
    assert_eq!(
        step.answers,
        [(0, Answer::Commit(Err(WriteError::TooLarge.into())))]
    );
}

fn outsiders_commit() -> CommitOffsets {
    let offset = OffsetToCommit {
        topic: "t".into(),
        topic_id: T,
        partition: 0,
        offset: 1,
        leader_epoch: None,
        metadata: "".into(),
    };
    CommitOffsets {
        group: "g".into(),
        generation: -1,
        member: "".into(),
        instance: None,
        knows_member_epochs: true,
        retention_ms: None,
        offsets: vec![offset],
    }
}

fn key(partition: i32) -> ShareKey {
    ShareKey {
        group: "g".into(),
        topic: T,
        partition,
    }
}

fn ask(states: &mut States, partition: i32, request: &StateRequest) -> ShareAnswer {
    states.call(|shard, now| shard.ask(now, &key(partition), request, 0))
}

fn begin(state_epoch: i32, start_offset: i64) -> StateRequest {
    StateRequest::Initialize {
        state_epoch,
        start_offset,
    }
}

fn take_over(leader_epoch: i32, starts: &[(i32, i64)]) -> StateRequest {
    let start = |&(leader_epoch, start_offset)| EpochStart {
        leader_epoch,
        start_offset,
    };
    StateRequest::TakeOver {
        leader_epoch,
        epoch_starts: starts.iter().map(start).collect(),
    }
}

/// The start offset, and the first offset of each batch.
fn offsets(answer: ShareAnswer) -> (i64, Vec<i64>) {
    let state = answer.unwrap();
    let firsts = state.batches.iter().map(|it| it.first_offset).collect();
    (state.start_offset, firsts)
}

#[test]
fn state_that_a_kafka_leader_wrote_across_epoch_bumps_is_kept() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &begin(2, 0)).unwrap();
    ask(&mut states, 0, &take_over(0, &[(0, 0)])).unwrap();
    // Kafka reports no epoch starts, and goes on writing with epoch 1 while it leads in epoch 2.
    ask(&mut states, 0, &take_over(1, &[])).unwrap();
    for offset in [42, 45] {
        ask(&mut states, 0, &acknowledge(2, 1, 40, offset)).unwrap();
    }
    let unclean = take_over(3, &[(0, 0), (1, 5), (2, 10), (3, 44)]);
    assert_eq!(offsets(ask(&mut states, 0, &unclean)), (40, vec![42]));
}

#[test]
fn the_epoch_of_a_first_leader_is_exact_after_a_failover_of_the_coordinator() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &begin(2, 0)).unwrap();
    ask(&mut states, 0, &take_over(0, &[(0, 0)])).unwrap();
    ask(&mut states, 0, &acknowledge(2, 0, 10, 12)).unwrap();
    states.fail_over(0);
    let unclean = take_over(2, &[(0, 0), (1, 5), (2, 20)]);
    assert_eq!(offsets(ask(&mut states, 0, &unclean)), (5, vec![]));
}

#[test]
fn a_new_leader_truncates_the_state_where_the_epoch_of_the_last_one_ends() {
    let (_, mut states, _) = stage();
    // A reset is kept, though it is beyond the end of the last epoch that the state knows.
    ask(&mut states, 0, &begin(2, 10)).unwrap();
    assert_eq!(
        offsets(ask(&mut states, 0, &take_over(1, &[(1, 3)]))),
        (10, vec![])
    );
    for offset in [12, 15] {
        ask(&mut states, 0, &acknowledge(2, 1, 10, offset)).unwrap();
    }
    let clean = take_over(2, &[(1, 3), (2, 16)]);
    assert_eq!(offsets(ask(&mut states, 0, &clean)), (10, vec![12, 15]));
    let unclean = take_over(4, &[(1, 3), (3, 14), (4, 30)]);
    assert_eq!(offsets(ask(&mut states, 0, &unclean)), (10, vec![12]));
    ask(&mut states, 0, &take_over(5, &[(1, 3), (5, 7)])).unwrap();
    states.fail_over(0);
    assert_eq!(offsets(ask(&mut states, 0, &StateRequest::Summary)), (7, vec![]));
    // The snapshot of that truncation does not pass for a reset.
    assert_eq!(
        offsets(ask(&mut states, 0, &take_over(6, &[(1, 3), (6, 4)]))),
        (4, vec![])
    );
}

#[test]
fn a_leader_is_fenced_by_the_next_one_and_by_state_that_was_begun_anew() {
    let (_, mut states, _) = stage();
    let read = |leader_epoch| StateRequest::Read { leader_epoch };
    assert_eq!(
        ask(&mut states, 0, &read(1)),
        Err(ShareStateError::NotInitialized)
    );
    assert_eq!(
        ask(&mut states, 2, &begin(2, 0)),
        Err(ShareStateError::UnknownPartition)
    );
    ask(&mut states, 0, &begin(2, 0)).unwrap();
    ask(&mut states, 0, &read(2)).unwrap();
    states.fail_over(0);
    assert_eq!(ask(&mut states, 0, &read(1)), Err(ShareStateError::FencedLeader));
    assert_eq!(
        ask(&mut states, 0, &acknowledge(2, 1, 0, 5)),
        Err(ShareStateError::FencedLeader)
    );
    ask(&mut states, 0, &begin(3, 0)).unwrap();
    assert_eq!(
        ask(&mut states, 0, &acknowledge(2, 2, 0, 5)),
        Err(ShareStateError::FencedState)
    );
    assert_eq!(
        ask(&mut states, 0, &begin(2, 0)),
        Err(ShareStateError::FencedState)
    );
}

#[test]
fn requests_that_come_late_bring_back_nothing_that_is_done_with() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &begin(2, NOT_BEGUN)).unwrap();
    let state = ask(&mut states, 0, &acknowledge(2, 0, 10, 12)).unwrap();
    assert_eq!((state.start_offset, state.batches.len()), (10, 1));
    assert_eq!(ask(&mut states, 0, &acknowledge(2, 0, 4, 5)), Ok(state.clone()));
    assert_eq!(ask(&mut states, 0, &begin(2, 0)), Ok(state.clone()));
    assert_eq!(ask(&mut states, 0, &begin(2, 10)), Ok(state.clone()));
    assert_eq!(ask(&mut states, 0, &begin(2, NOT_BEGUN)), Ok(state));
}

#[test]
fn an_errand_that_comes_twice_takes_nothing_back_from_state_that_was_just_written_whole() {
    let (_, mut states, _) = stage();
    let beginning = StateRequest::AsOf(7, begin(2, 0).into());
    ask(&mut states, 0, &beginning).unwrap();
    for offset in 0..4 {
        ask(&mut states, 0, &acknowledge(2, 0, offset + 1, offset)).unwrap();
    }
    assert_eq!(ask(&mut states, 0, &beginning).unwrap().start_offset, 4);
}

/// What an errand asks about the first partition.
fn part_of(errand: &Errand) -> StateRequest {
    let request = match errand.initialize.get(&(T, 0)) {
        Some(offset) => begin(errand.state_epoch, *offset),
        None => StateRequest::Delete,
    };
    StateRequest::AsOf(errand.group_log_end, request.into())
}

#[test]
fn what_a_replaced_coordinator_has_asked_does_nothing_to_state_that_was_begun_since() {
    for is_another_group in [false, true] {
        let (mut groups, mut states, _) = stage();
        let mut carry_out = |groups: &mut Groups, errand: Errand| {
            ask(&mut states, 0, &part_of(&errand)).unwrap();
            report(groups, &errand, None);
            part_of(&errand)
        };
        let altered =
            groups.call(|shard, now| shard.alter_share_offsets(now, &"g".into(), [((T, 0), 3)].into(), 0));
        let late_beginning = carry_out(&mut groups, errand_of(altered));
        let late_deletion = part_of(&errand_of(delete(&mut groups)));
        groups.fail_over(0);
        groups.pass(0);
        let again = fetch(&mut groups);
        carry_out(&mut groups, again);
        if is_another_group {
            assert_eq!(delete(&mut groups), Answer::Delete(Ok(())));
        }
        beat(&mut groups, "a", 0, "t");
        let anew = fetch(&mut groups);
        carry_out(&mut groups, anew);
        // So many that the state is written whole once more.
        let read = (0..5).map(|offset| ask(&mut states, 0, &acknowledge(-1, 0, 10, 10 + offset)));
        let read = Vec::from_iter(read).pop().unwrap();
        states.fail_over(0);
        for late in [&late_beginning, &late_deletion] {
            assert_eq!(ask(&mut states, 0, late), Err(ShareStateError::FencedState));
        }
        assert_eq!(ask(&mut states, 0, &StateRequest::Summary), read);
    }
}

#[test]
fn a_group_whose_log_was_made_anew_is_not_taken_for_late_for_ever() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &StateRequest::AsOf(900, begin(2, 0).into())).unwrap();
    let deletion = StateRequest::AsOf(5, StateRequest::Delete.into());
    assert_eq!(ask(&mut states, 0, &deletion), Err(ShareStateError::FencedState));
    states.pass(600_000);
    ask(&mut states, 0, &deletion).unwrap();
    assert_eq!(states.shard.held_bytes(), 0);
}

#[test]
fn the_fence_against_late_requests_expires_after_the_clock_is_set_back() {
    let (_, mut states, _) = stage();
    states.now.wall_ms += 86_400_000;
    ask(&mut states, 0, &StateRequest::AsOf(900, begin(2, 0).into())).unwrap();
    states.now.wall_ms -= 86_400_000;
    let deletion = StateRequest::AsOf(5, StateRequest::Delete.into());
    // The ten minutes count from the first upkeep after the correction.
    for _ in 0..2 {
        states.pass(300_000);
        assert_eq!(ask(&mut states, 0, &deletion), Err(ShareStateError::FencedState));
    }
    states.pass(300_000);
    ask(&mut states, 0, &deletion).unwrap();
}

#[test]
fn a_clock_that_is_briefly_set_back_lifts_no_fence() {
    let (_, mut states, _) = stage();
    states.now.wall_ms += 86_400_000;
    // Together they take longer than one fence.
    for state_epoch in 2..5 {
        let beginning = StateRequest::AsOf(900 + i64::from(state_epoch), begin(state_epoch, 0).into());
        ask(&mut states, 0, &beginning).unwrap();
        states.now.wall_ms -= 3_600_000;
        states.pass(200_000);
        states.now.wall_ms += 3_600_000;
        states.pass(200_000);
        let deletion = StateRequest::AsOf(5, StateRequest::Delete.into());
        assert_eq!(ask(&mut states, 0, &deletion), Err(ShareStateError::FencedState));
    }
}

#[test]
fn offsets_that_nobody_has_read_from_are_altered_again_in_the_same_epoch() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &begin(2, 8)).unwrap();
    assert_eq!(ask(&mut states, 0, &begin(2, 3)).unwrap().start_offset, 3);
}

#[test]
fn a_write_that_fails_takes_along_the_later_ones_of_its_share_partition_and_no_others() {
    let (_, mut states, _) = stage();
    let before = ask(&mut states, 0, &begin(2, 0));
    let requests = [
        (0, acknowledge(2, 0, 0, 1)),
        (1, begin(2, 0)),
        (0, acknowledge(2, 0, 0, 3)),
        (0, StateRequest::Summary),
    ];
    for (token, (partition, request)) in requests.iter().enumerate() {
        states.decide(|shard, now| shard.ask(now, &key(*partition), request, token));
    }
    assert_eq!(states.answers, [], "nothing is told before it is committed");
    states.append(Some(WriteError::NotEnoughReplicas));
    states.flush();
    let told: BTreeMap<_, _> = states
        .answers
        .drain(..)
        .map(|(token, answer)| (token, answer.is_ok()))
        .collect();
    assert_eq!(Vec::from_iter(told.into_values()), [false, true, false, false]);
    assert_eq!(ask(&mut states, 0, &StateRequest::Summary), before);
}

#[test]
fn a_share_partition_at_rest_is_written_anew_so_that_the_log_can_be_pruned() {
    let (_, mut states, _) = stage();
    let resting = ask(&mut states, 0, &begin(2, 7));
    ask(&mut states, 1, &begin(2, 0)).unwrap();
    for offset in 0..8 {
        ask(&mut states, 1, &acknowledge(2, 0, 0, offset)).unwrap();
    }
    assert_eq!((states.shard.first_needed_offset(), states.end_offset()), (0, 10));
    for _ in 0..3 {
        states.pass(20_000);
        states.flush();
    }
    assert_eq!(
        (states.shard.first_needed_offset(), states.end_offset()),
        (10, 12)
    );
    states.start_offset = 10;
    states.fail_over(0);
    assert_eq!(ask(&mut states, 0, &StateRequest::Summary), resting);
}

#[test]
fn cold_snapshots_are_rewritten_after_the_clock_is_set_back() {
    let (_, mut states, _) = stage();
    states.now.wall_ms += 86_400_000;
    ask(&mut states, 0, &begin(2, 7)).unwrap();
    states.now.wall_ms -= 86_400_000;
    ask(&mut states, 1, &begin(2, 0)).unwrap();
    for offset in 0..8 {
        ask(&mut states, 1, &acknowledge(2, 0, 0, offset)).unwrap();
    }
    let end_offset = states.end_offset();
    for _ in 0..3 {
        states.pass(20_000);
        states.flush();
    }
    assert!(states.shard.first_needed_offset() >= end_offset);
}

#[test]
fn without_room_no_share_partition_begins_and_those_that_are_there_go_on() {
    let (_, mut states, _) = stage();
    ask(&mut states, 0, &begin(2, 0)).unwrap();
    states.shard.others_hold(usize::MAX);
    assert_eq!(ask(&mut states, 1, &begin(2, 0)), Err(ShareStateError::Full));
    assert_eq!(
        ask(&mut states, 0, &acknowledge(2, 0, 0, 5)),
        Err(ShareStateError::Full)
    );
    assert_eq!(
        ask(&mut states, 0, &acknowledge(2, 0, 1, 0))
            .unwrap()
            .start_offset,
        1
    );
    ask(&mut states, 0, &StateRequest::Delete).unwrap();
    assert_eq!(states.shard.held_bytes(), 0);
}
