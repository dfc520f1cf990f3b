//! Streams groups, request by request.

use std::sync::Arc;

use coordinator::{
    Answer, CommitOffsets, Copartitioned, DescribeTopology, Endpoint, GroupConfig, GroupError, InternalTopic,
    InvalidTopology, Machine, OffsetToCommit, Role, Status, StreamsHeartbeat, StreamsMembership,
    StreamsSettings, Subtopology, Tasks, Topology, WriteError,
};

use crate::consumers::{Host, SESSION_MS, letters};

fn internal(name: &str, partitions: i32) -> InternalTopic {
    InternalTopic {
        name: name.into(),
        partitions,
        ..InternalTopic::default()
    }
}

/// Reads sources and repartition topics, writes the latter, and has changelogs: all by their letters.
pub(crate) fn part(sources: &str, repartitioned: &str, sinks: &str, changelogs: &str) -> Subtopology {
    Subtopology {
        sources: letters(sources).collect(),
        repartition_sources: letters(repartitioned).map(|it| internal(&it, 0)).collect(),
        repartition_sinks: letters(sinks).collect(),
        changelogs: letters(changelogs).map(|it| internal(&it, 0)).collect(),
        copartitioned: Vec::new(),
    }
}

pub(crate) fn topology(parts: impl IntoIterator<Item = Subtopology>) -> Arc<Topology> {
    let parts = (0..)
        .zip(parts)
        .map(|(id, part): (i32, _)| (id.to_string().into(), part));
    Arc::new(Topology {
        epoch: 0,
        subtopologies: parts.collect(),
    })
}

/// With `t` and its changelog `c`, of so many partitions, and no initial delay.
fn host_with(config: GroupConfig, partitions: i32) -> Host {
    let host = Host::new(config, 0);
    *host.topics.sizes.lock().unwrap() = [(b't', partitions), (b'c', partitions)].into();
    host.set(|it| it.initial_delay_ms = 0);
    host
}

fn host(partitions: i32) -> Host {
    host_with(GroupConfig::default(), partitions)
}

fn beat(member: &str, epoch: i32) -> StreamsHeartbeat {
    StreamsHeartbeat {
        group: "g".into(),
        member: member.into(),
        epoch,
        ..StreamsHeartbeat::default()
    }
}

/// Its process is the first letter of its id.
fn join(member: &str) -> StreamsHeartbeat {
    StreamsHeartbeat {
        rebalance_timeout_ms: Some(5_000),
        topology: Some(topology([part("t", "", "", "c")])),
        process: Some(member[..1].into()),
        ..runs(member, 0, "")
    }
}

/// Tasks of subtopology 0, as `A0 S1 W2`.
fn runs(member: &str, epoch: i32, tasks: &str) -> StreamsHeartbeat {
    let task = |word: &str| {
        let role = [Role::Active, Role::Standby, Role::Warmup]["ASW".find(&word[..1]).unwrap()];
        (("0".into(), word[1..].parse().unwrap()), role)
    };
    StreamsHeartbeat {
        owned: Some(tasks.split_whitespace().map(task).collect()),
        ..beat(member, epoch)
    }
}

/// With the offset and the end of tasks that it restores.
fn at(request: StreamsHeartbeat, tasks: &[(i32, i64, i64)]) -> StreamsHeartbeat {
    let all = |pick: fn(&(i32, i64, i64)) -> i64| {
        Some(Arc::new(
            tasks.iter().map(|it| (("0".into(), it.0), pick(it))).collect(),
        ))
    };
    StreamsHeartbeat {
        offsets: all(|it| it.1),
        end_offsets: all(|it| it.2),
        ..request
    }
}

fn show(tasks: &Tasks) -> String {
    let tasks = tasks
        .iter()
        .map(|((_, partition), role)| format!("{:.1}{partition}", format!("{role:?}")));
    tasks.collect::<Vec<_>>().join(" ")
}

impl Host {
    pub(crate) fn set(&self, change: impl FnOnce(&mut StreamsSettings)) {
        change(&mut self.topics.streams.lock().unwrap());
    }

    /// A member commits that it has read much of a partition.
    pub(crate) fn has_read(&mut self, member: &str, generation: i32, topic: &str, partition: i32) {
        let request = CommitOffsets {
            group: "g".into(),
            generation,
            member: member.into(),
            instance: None,
            knows_member_epochs: true,
            retention_ms: None,
            offsets: vec![OffsetToCommit {
                topic: topic.into(),
                topic_id: model::Uuid::ZERO,
                partition,
                offset: 50_000,
                leader_epoch: None,
                metadata: "".into(),
            }],
        };
        self.decide(|shard, now| shard.commit(now, request, 0));
    }

    fn ask(&mut self, request: StreamsHeartbeat) -> Result<StreamsMembership, GroupError> {
        self.decide(|shard, now| shard.streams_heartbeat(now, &request, 0));
        self.flush();
        match self.answers.pop() {
            Some((_, Answer::Tasks(result))) => result,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    fn tells(&mut self, request: StreamsHeartbeat, expected: &str) {
        let told = match self.ask(request) {
            Ok(StreamsMembership {
                epoch,
                tasks: Some(tasks),
                ..
            }) => format!("{epoch} [{}]", show(&tasks)),
            Ok(told) => told.epoch.to_string(),
            Err(error) => format!("{error:?}"),
        };
        assert_eq!(told, expected);
    }

    fn statuses(&mut self, request: StreamsHeartbeat) -> String {
        let statuses = self.ask(request).unwrap().statuses;
        statuses
            .iter()
            .map(Status::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn streams_state(&self) -> &'static str {
        self.shard.describe_streams("g").unwrap().state
    }
}

#[test]
fn a_task_is_given_up_before_another_member_gets_it() {
    let mut host = host(2);
    host.tells(join("a"), "2 [A0 A1]");
    host.tells(join("b"), "3 []");
    host.tells(beat("a", 2), "2 [A0]");
    host.tells(beat("a", 2), "2");
    host.tells(beat("b", 3), "3");
    assert_eq!(host.streams_state(), "Reconciling");
    host.tells(runs("a", 2, "A0"), "3");
    host.tells(beat("b", 3), "3 [A1]");
    assert_eq!(host.streams_state(), "Stable");
    // An answer that was lost, one who knows better, a task that there is not, and a stranger.
    host.tells(runs("a", 2, "A0"), "3 [A0]");
    host.tells(runs("a", 2, "A1"), "FencedMemberEpoch");
    host.tells(beat("a", 4), "EpochAhead(4, 3)");
    host.tells(runs("a", 3, "A2"), "UnknownTask");
    host.tells(beat("c", 3), "UnknownMember");
}

#[test]
fn who_keeps_a_task_too_long_or_is_silent_is_out() {
    let mut host = host(2);
    host.tells(join("a"), "2 [A0 A1]");
    host.tells(join("b"), "3 []");
    host.tells(beat("a", 2), "2 [A0]");
    host.pass(5_000);
    host.tells(beat("a", 2), "UnknownMember");
    host.tells(beat("b", 3), "4 [A0 A1]");
    host.pass(SESSION_MS.into());
    assert_eq!(host.streams_state(), "Empty");
}

#[test]
fn standbys_go_to_other_processes_and_take_over_in_place() {
    let mut host = host(2);
    host.set(|it| it.standbys = 2);
    host.tells(join("a"), "2 [A0 A1]");
    host.tells(join("b"), "3 [S0]");
    host.tells(beat("a", 2), "2 [A0 S1]");
    host.tells(runs("a", 2, "A0 S1"), "3");
    host.tells(runs("b", 3, "S0"), "3 [S0 A1]");
    host.tells(beat("a", -1), "-1");
    host.tells(beat("b", 3), "4 [A0 A1]");
    // Another thread of the same process is no place for a copy.
    host.tells(join("b2"), "5 []");
    host.tells(beat("b", 4), "4 [A0]");
}

#[test]
fn a_task_with_much_state_moves_when_it_has_been_warmed_up() {
    let mut host = host(4);
    host.set(|it| it.warmups = 1);
    host.tells(join("a"), "2 [A0 A1 A2 A3]");
    (2..4).for_each(|partition| host.has_read("a", 2, "t", partition));
    host.tells(at(join("b"), &[]), "3 [W2]");
    host.tells(beat("a", 2), "3");
    host.tells(at(runs("b", 3, "W2"), &[(2, 19_999, 30_000)]), "3");
    host.tells(at(beat("b", 3), &[(2, 20_000, 30_000)]), "4 [W2 W3]");
    host.tells(beat("a", 3), "3 [A0 A1 A3]");
    host.tells(runs("a", 3, "A0 A1 A3"), "4");
    host.tells(beat("b", 4), "4 [A2 W3]");
    // It never finds out where this one ends.
    host.set(|it| it.task_offset_interval_ms = 1_000);
    host.pass(2_000);
    host.tells(at(beat("b", 4), &[(3, 0, i64::MAX)]), "4");
    host.pass(1);
    host.tells(beat("b", 4), "5");
    host.tells(beat("a", 4), "4 [A0 A1]");
}

#[test]
fn a_static_member_finds_its_tasks_again() {
    let mut host = host(2);
    let named = |request| StreamsHeartbeat {
        instance: Some("i".into()),
        ..request
    };
    host.tells(named(join("a1")), "2 [A0 A1]");
    host.tells(named(join("a2")), "UnreleasedInstance");
    host.tells(named(beat("a1", -2)), "-2");
    host.fail_over();
    host.tells(named(join("a2")), "2 [A0 A1]");
    host.tells(named(beat("a1", 2)), "FencedInstance");
}

#[test]
fn the_first_assignment_waits_for_more_members() {
    let mut host = host(2);
    host.set(|it| it.initial_delay_ms = 3_000);
    assert!(host.statuses(join("a")).ends_with("initial rebalance delay."));
    host.pass(2_999);
    host.tells(join("b"), "1 []");
    assert_eq!(host.streams_state(), "Assigning");
    host.pass(1);
    host.tells(beat("a", 1), "3 [A0]");
    host.tells(beat("b", 1), "3 [A1]");
}

#[test]
fn internal_topics_take_their_sizes_from_what_is_read_and_joined() {
    let mut host = host(4);
    let mut joining = part("u", "r", "s", "d");
    joining.copartitioned = vec![Copartitioned {
        sources: vec![0],
        repartition_sources: vec![0],
    }];
    let request = StreamsHeartbeat {
        topology: Some(topology([
            part("t", "", "r", ""),
            joining,
            part("", "s", "", "e"),
        ])),
        ..join("a")
    };
    assert_eq!(host.statuses(request.clone()), "Source topics u are missing.");
    assert_eq!(host.streams_state(), "NotReady");
    host.topics.sizes.lock().unwrap().insert(b'u', 6);
    let layout = host.ask(request.clone()).unwrap().layout;
    assert_eq!(layout.missing, ["d", "e", "r", "s"].map(|name| internal(name, 6)));
    host.topics
        .sizes
        .lock()
        .unwrap()
        .extend(b"ders".map(|it| (it, 6)));
    assert_eq!(host.ask(request.clone()).unwrap().tasks.unwrap().len(), 4 + 6 + 6);
    host.topics.sizes.lock().unwrap().insert(b'u', 7);
    assert!(
        host.statuses(request)
            .ends_with("r has different number of partitions: expected 7, found 6")
    );
    assert_eq!(host.streams_state(), "NotReady");
    host.tells(join("b"), "OtherTopology");
}

/// The sizes of the topics that are to be made, where `t` has four partitions and `u` two.
fn sizes(parts: impl IntoIterator<Item = Subtopology>) -> String {
    let mut host = host(4);
    host.topics.sizes.lock().unwrap().insert(b'u', 2);
    let request = StreamsHeartbeat {
        topology: Some(topology(parts)),
        ..join("a")
    };
    let layout = host.ask(request).unwrap().layout;
    let sizes = layout
        .missing
        .iter()
        .map(|it| format!("{}={}", it.name, it.partitions));
    sizes.collect::<Vec<_>>().join(" ")
}

#[test]
fn repartition_topics_are_sized_in_the_order_in_which_apache_kafka_does_it() {
    // Subtopology 11 comes before 5 there: it knows only `u` when it is asked for the size of `s`.
    let idle = |place| Subtopology {
        sources: vec![format!("c{place}").into()],
        ..Subtopology::default()
    };
    let parts = (0..13).map(|place| match place {
        5 => part("t", "", "r", ""),
        11 => part("u", "r", "s", ""),
        12 => part("", "s", "", ""),
        _ => idle(place),
    });
    assert_eq!(sizes(parts), "r=4 s=2");
    // One that knows no input waits for the next round, and the one behind it does not wait with it.
    let parts = [
        part("", "r", "s", ""),
        part("t", "", "r", ""),
        part("u", "s", "v", ""),
        part("", "v", "", ""),
    ];
    assert_eq!(sizes(parts), "r=4 s=4 v=2");
}

#[test]
fn repartition_topics_that_are_joined_take_the_size_that_another_one_names() {
    let (mut joining, mut fixed) = (part("", "rs", "v", ""), part("", "", "", ""));
    joining.copartitioned = vec![Copartitioned {
        repartition_sources: vec![0, 1],
        ..Copartitioned::default()
    }];
    fixed.repartition_sources = vec![internal("v", 7)];
    assert_eq!(sizes([part("t", "", "rs", ""), joining, fixed]), "r=7 s=7 v=7");
}

#[test]
fn a_topology_that_repeats_itself_is_refused() {
    let (mut joins, mut sets) = (part("t", "", "", ""), part("t", "", "", "c"));
    joins.copartitioned = vec![Copartitioned {
        sources: vec![0; 40_000],
        ..Copartitioned::default()
    }];
    sets.changelogs[0].configs = vec![("k".into(), "v".into()); 2];
    for part in [joins, sets, part("t", "", "", "cc")] {
        let topology = topology([part]);
        assert!(topology.bytes() < 81_000);
        assert_eq!(topology.check(), Err(InvalidTopology::Repeats("0".into())));
    }
}

#[test]
fn topics_that_are_joined_must_be_of_one_size() {
    let mut host = host(4);
    host.topics.sizes.lock().unwrap().insert(b'u', 2);
    let mut joining = part("tu", "", "", "");
    joining.copartitioned = vec![Copartitioned {
        sources: vec![0, 1],
        ..Copartitioned::default()
    }];
    let request = StreamsHeartbeat {
        topology: Some(topology([joining])),
        ..join("a")
    };
    assert!(
        host.statuses(request)
            .ends_with("same number of partitions: [{t=4, u=2}]")
    );
}

#[test]
fn a_topology_that_could_never_run_is_named_as_such() {
    use InvalidTopology::*;
    let (mut sized, mut beyond) = (part("t", "", "", ""), part("t", "", "", ""));
    sized.changelogs = vec![internal("c", 3)];
    beyond.copartitioned = vec![Copartitioned {
        sources: vec![-1],
        ..Copartitioned::default()
    }];
    for (parts, expected) in [
        (vec![part("", "r", "", ""), part("t", "", "r", "")], Ok(())),
        (vec![part("t", "r", "r", "")], Ok(())),
        (
            vec![part("", "r", "s", ""), part("", "s", "r", "")],
            Err(Unsized("r".into())),
        ),
        (vec![part("", "", "", "c")], Err(NoInput("0".into()))),
        (vec![part("t", "", "", ""); 2], Err(ReadTwice("t".into()))),
        (vec![part("t", "", "", ""); 10_000], Err(TooLarge)),
        (vec![sized], Err(SizedChangelog("c".into(), 3))),
        (vec![beyond], Err(NotRead("0".into()))),
    ] {
        assert_eq!(topology(parts).check(), expected);
    }
}

#[test]
fn endpoints_are_told_when_they_change_and_not_because_of_a_failover() {
    let mut host = host(2);
    let endpoint = Endpoint {
        host: "h".into(),
        port: 1,
    };
    let told = host.ask(StreamsHeartbeat {
        endpoint: Some(endpoint.clone()),
        ..join("a")
    });
    let StreamsMembership {
        endpoints,
        endpoints_epoch,
        ..
    } = told.unwrap();
    let reads = |it: coordinator::Endpoints| format!("{:?}", it.partitions(Role::Active)[&endpoint]);
    assert_eq!(endpoints.map(reads).unwrap(), r#"{"t": [0, 1]}"#);
    let knowing = StreamsHeartbeat {
        endpoints_epoch,
        ..beat("a", 2)
    };
    host.fail_over();
    assert_eq!(host.ask(knowing.clone()).unwrap().endpoints, None);
    host.tells(join("b"), "3 []");
    assert_eq!(
        host.ask(knowing).unwrap().endpoints.map(reads).unwrap(),
        r#"{"t": [0]}"#
    );
}

#[test]
fn a_large_group_is_told_its_endpoints_when_it_is_stable_and_not_at_each_step() {
    let mut host = host(1);
    host.set(|it| it.initial_delay_ms = 1_000);
    let members: Vec<String> = (0..=GroupConfig::MAX_MEMBERS_TOLD_EACH_STEP)
        .map(|it| it.to_string())
        .collect();
    for member in &members {
        let endpoint = Some(Endpoint {
            host: member.as_str().into(),
            port: 1,
        });
        host.ask(StreamsHeartbeat {
            endpoint,
            ..join(member)
        })
        .unwrap();
    }
    host.pass(1_000);
    let told = members
        .iter()
        .map(|member| host.ask(beat(member, 1)).unwrap().endpoints);
    let told: Vec<bool> = told.map(|it| it.is_some()).collect();
    assert_eq!(told.iter().position(|it| *it), Some(members.len() - 1));
    assert_eq!(host.streams_state(), "Stable");
}

#[test]
fn a_shutdown_is_told_to_all_until_the_group_is_empty() {
    let mut host = host(2);
    host.tells(join("a"), "2 [A0 A1]");
    host.tells(join("b"), "3 []");
    let last_words = StreamsHeartbeat {
        shuts_down: true,
        ..beat("b", -1)
    };
    host.tells(last_words, "-1");
    assert!(
        host.statuses(beat("a", 2))
            .contains("member b encountered a fatal error")
    );
    host.tells(beat("a", -1), "-1");
    assert_eq!(host.statuses(join("c")), "");
}

#[test]
fn a_shutdown_ends_when_only_static_members_are_left_that_have_stopped() {
    let named = |request| StreamsHeartbeat {
        instance: Some("i".into()),
        ..request
    };
    let last_words = named(StreamsHeartbeat {
        shuts_down: true,
        ..beat("a1", -2)
    });
    let mut host = host(2);
    host.tells(named(join("a1")), "2 [A0 A1]");
    host.tells(last_words.clone(), "-2");
    assert_eq!(host.statuses(named(join("a1"))), "");
    host.ask(join("b")).unwrap();
    host.tells(last_words, "-2");
    assert!(host.statuses(beat("b", 3)).contains("fatal error"));
    host.tells(beat("b", -1), "-1");
    assert_eq!(host.statuses(named(join("a2"))), "");
}

#[test]
fn members_that_are_out_at_once_go_in_batches_that_any_log_takes() {
    let mut host = host(1);
    host.set(|it| it.initial_delay_ms = i32::MAX);
    for member in 0..400 {
        host.ask(join(&format!("{member:1000}"))).unwrap();
    }
    host.now.steady_ms += i64::from(SESSION_MS);
    while host.shard.next_deadline() <= Some(host.now.steady_ms) {
        host.decide(|shard, now| {
            let step = shard.tick(now);
            let bytes = |write| {
                coordinator::encode_write(write, coordinator::ValueVersions::Tagged, 0)
                    .unwrap()
                    .len()
            };
            assert!(step.writes.iter().all(|write| bytes(write) < 1 << 20));
            step
        });
        host.flush();
    }
    assert_eq!(host.streams_state(), "Empty");
}

#[test]
fn a_group_without_members_counts_for_more_than_its_topology() {
    let mut host = host(1);
    host.ask(join("a")).unwrap();
    host.tells(beat("a", -1), "-1");
    assert!(host.shard.held_bytes() > 2_048);
}

#[test]
fn an_older_epoch_commits_only_for_tasks_it_has_had_since() {
    let mut host = host(2);
    host.tells(join("a"), "2 [A0 A1]");
    host.tells(join("b"), "3 []");
    host.tells(runs("a", 2, "A0"), "3 [A0]");
    host.tells(beat("b", 3), "3 [A1]");
    host.fail_over();
    for (member, epoch, partition, expected) in [
        ("a", 3, 1, "done"),
        ("a", 2, 0, "done"),
        ("a", 2, 1, "StaleMemberEpoch"),
        ("a", 4, 0, "StaleMemberEpoch"),
        ("b", 2, 1, "StaleMemberEpoch"),
        ("", -1, 0, "UnknownMember"),
    ] {
        assert_eq!(
            host.commit_offset(member, epoch, partition),
            expected,
            "{member} {epoch}"
        );
    }
}

#[test]
fn offsets_that_are_read_stay_and_an_empty_group_goes_with_its_last() {
    let config = GroupConfig {
        offsets_retention_ms: 1_000,
        offsets_retention_check_interval_ms: 2_000,
        ..GroupConfig::default()
    };
    let mut host = host_with(config, 1);
    host.tells(join("a"), "2 [A0]");
    assert_eq!(host.commit_offset("a", 2, 0), "done");
    host.pass(2_000);
    host.tells(beat("a", -1), "-1");
    assert_eq!(host.shard.standings()[0].offsets.len(), 1);
    host.pass(2_000);
    host.flush();
    host.fail_over();
    assert_eq!(host.shard.describe_streams("g"), Err(GroupError::GroupNotFound));
}

#[test]
fn a_group_whose_first_write_fails_never_was() {
    let mut host = host(1);
    host.decide(|shard, now| shard.streams_heartbeat(now, &join("a"), 0));
    assert!(host.answers.is_empty());
    host.append(Some(WriteError::NotEnoughReplicas));
    assert!(matches!(
        host.answers[..],
        [(_, Answer::Tasks(Err(GroupError::Write(_))))]
    ));
    assert_eq!(host.shard.describe_streams("g"), Err(GroupError::GroupNotFound));
}

#[test]
fn a_large_group_is_assigned_by_the_host_and_one_beyond_its_bounds_not_at_all() {
    let config = GroupConfig {
        max_streams_members: 2,
        ..GroupConfig::default()
    };
    let mut host = host_with(config, 5_000);
    host.tells(join("a"), "1 []");
    let plan = host.shard.streams_planning("g").unwrap().run();
    host.tells(join("b"), "1 []");
    host.decide(|shard, now| shard.streams_planned(now, plan));
    assert_eq!(host.ask(beat("a", 1)).unwrap().tasks.unwrap().len(), 5_000);
    assert_eq!(host.streams_state(), "Assigning");
    host.tells(join("c"), "GroupFull");

    let mut host = self::host(1_000_000);
    assert!(host.statuses(join("a")).contains("memory limit"));
    assert!(host.shard.streams_planning("g").is_none());
}

#[test]
fn a_coordinator_that_lacks_the_description_asks_one_member_for_it() {
    let config = GroupConfig {
        keeps_topology_descriptions: true,
        ..GroupConfig::default()
    };
    let mut host = host_with(config, 1);
    assert!(host.ask(join("a")).unwrap().is_to_describe);
    assert!(!host.ask(join("b")).unwrap().is_to_describe);
    let mut send = |topology_epoch| {
        let request = DescribeTopology {
            group: "g".into(),
            member: "a".into(),
            topology_epoch,
            description: "it".into(),
        };
        host.shard.describe_topology(host.now, request)
    };
    assert_eq!(
        [send(1), send(0)],
        [Err(GroupError::OtherTopologyEpoch(1, 0)), Ok(())]
    );
    assert_eq!(
        host.shard.describe_streams("g").unwrap().description.unwrap(),
        "it"
    );
    host.fail_over();
    assert!(host.ask(beat("b", 3)).unwrap().is_to_describe);
}
