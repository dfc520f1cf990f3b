//! Leader and followers. "M7" names a rule by what the model of replication found when it was left out.

use model::BrokerEpoch;

use super::stage::*;
use super::*;

const ALL: &[usize] = &[0, 1, 2];
const LAG_MS: i64 = 1_000;

#[test]
fn m1_a_record_is_committed_when_it_is_durable_on_every_replica_in_sync() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    for follower in [1, 2] {
        assert_eq!(stage.fetch(follower), Heard::Records(1));
        assert_eq!(stage.fetch(follower), Heard::Records(0));
    }
    assert_eq!(stage.watermark(0), 0, "two have it in the page cache only");
    stage.sync(1);
    stage.report(1);
    assert_eq!(stage.watermark(0), 0, "one still has");
    stage.sync(2);
    stage.report(2);
    assert_eq!(stage.watermark(0), 1);
    assert_eq!(
        stage.watermark(1),
        0,
        "a follower hears of it with the next answer"
    );
    stage.fetch(1);
    assert_eq!(stage.watermark(1), 1);
}

#[test]
fn rule_106_a_watermark_above_what_is_durable_is_not_written_down() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    assert_eq!(stage.fetch(2), Heard::Records(1));
    let late = &stage.nodes[2].replica;
    assert_eq!(
        (late.high_watermark(), late.high_watermark_to_note()),
        (Offset(1), Offset(0))
    );
    stage.sync(2);
    assert_eq!(stage.nodes[2].replica.high_watermark_to_note(), Offset(1));
    // Nor one above a truncation that has lowered the checkpoint already.
    let _announced = stage.nodes[2].replica.announce_cut(Offset(0)).unwrap();
    assert_eq!(stage.nodes[2].replica.high_watermark_to_note(), Offset(0));
}

#[test]
fn in_the_page_cache_what_was_fetched_counts() {
    let mut stage = Stage::with(Durability::PageCache);
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    for follower in [1, 2] {
        stage.fetch(follower);
        assert_eq!(stage.watermark(0), 0);
        stage.fetch(follower);
    }
    assert_eq!(stage.watermark(0), 1);
}

#[test]
fn m2_a_follower_that_has_strayed_is_told_where_and_counts_for_nothing() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    // Nobody else has it; the next leader writes others.
    stage.elect(1, 2, ALL);
    stage.append(1).unwrap();
    stage.append(1).unwrap();
    stage.sync(1);
    stage.catch_up(2);
    assert_eq!(
        stage.fetch(0),
        Heard::Cut(0),
        "durable up to 1, but not these records"
    );
    assert_eq!(stage.watermark(1), 0);
    assert_eq!(stage.fetch(0), Heard::Records(2));
    stage.catch_up(0);
    assert_eq!(stage.watermark(1), 2);
}

#[test]
fn m3_a_follower_joins_by_what_it_has_durable() {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, &[0]);
    stage.append(0).unwrap();
    stage.sync(0);
    assert_eq!(stage.watermark(0), 1);
    stage.fetch(1);
    stage.fetch(1);
    assert_eq!(stage.proposes(0), None);
    stage.sync(1);
    stage.report(1);
    assert_eq!(stage.proposes(0), Some(vec![0, 1]));
}

#[test]
fn m4_a_follower_joins_only_with_all_that_was_there_when_the_epoch_began() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    assert_eq!(stage.watermark(0), 1, "committed, but not known to the other");
    stage.elect(1, 2, &[1]);
    assert_eq!(stage.watermark(1), 0);
    // Empty, and yet at the watermark.
    assert_eq!(stage.fetch(2), Heard::Records(1));
    assert_eq!(stage.proposes(1), None);
    stage.catch_up(2);
    assert_eq!(stage.proposes(1), Some(vec![1, 2]));
}

#[test]
fn a_process_that_was_never_registered_neither_counts_nor_keeps_the_real_one_out() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.sync(0);
    let mut invented = stage.question(1, false);
    invented.broker_epoch = Some(BrokerEpoch(i64::MAX));
    let refused = stage.ask(0, &invented);
    assert!(
        matches!(refused, Err(FetchRefused::UnknownProcess(_))),
        "{refused:?}"
    );
    assert_eq!(stage.watermark(0), 0);
    stage.catch_up(1);
    assert_eq!(stage.watermark(0), 1);
}

#[test]
fn m5_what_a_process_told_that_is_no_more_lets_nobody_join() {
    let mut stage = Stage::with(Durability::PageCache);
    stage.least = 1;
    stage.elect(0, 1, &[0]);
    stage.append(0).unwrap();
    stage.fetch(1);
    let old = stage.question(1, false);
    stage.ask(0, &old).unwrap();
    // It has lost its power, and registered anew.
    stage.nodes[1].broker_epoch = 200;
    let state = stage.state(0, 1, 1, &[0]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert_eq!(stage.proposes(0), None);
    let new = stage.question(1, false);
    stage.ask(0, &new).unwrap();
    assert!(
        matches!(stage.ask(0, &old), Err(FetchRefused::OldProcess { .. })),
        "it comes late"
    );
    let proposal = stage.nodes[0].replica.propose_in_sync().unwrap();
    let told = [
        (broker(0), Some(BrokerEpoch(100))),
        (broker(1), Some(BrokerEpoch(200))),
    ];
    assert_eq!(proposal.in_sync, told);
}

#[test]
fn m8_nothing_is_committed_while_fewer_are_in_sync_than_must_be() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    let state = stage.state(0, 1, 2, &[0]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert_eq!(stage.watermark(0), 0);
    assert!(matches!(
        stage.append(0),
        Err(AppendRefused::NotEnoughReplicas {
            in_sync: 1,
            needed: 2
        })
    ));
    stage.least = 1;
    let state = stage.state(0, 1, 2, &[0]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert_eq!(
        stage.watermark(0),
        1,
        "another minimum holds at once, with the set that belongs to it"
    );
}

#[test]
fn m9_while_a_proposal_is_out_the_watermark_waits_for_both_sets() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.catch_up(2);
    let joins = stage.nodes[0].replica.propose_in_sync().unwrap();
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    assert_eq!(stage.watermark(0), 0, "the controller may have taken it in");
    let replica = &mut stage.nodes[0].replica;
    for open in [
        ProposalAnswer::Made { partition_epoch: 2 },
        ProposalAnswer::Overtaken,
    ] {
        assert_eq!(
            replica.proposal_answered(&joins, open, &mut stage.woken),
            AskAgain::No
        );
        assert_eq!(
            (replica.high_watermark(), replica.propose_in_sync()),
            (Offset(0), None)
        );
    }
    let again = replica.proposal_answered(&joins, ProposalAnswer::Unknown, &mut stage.woken);
    assert_eq!((again, replica.propose_in_sync()), (AskAgain::Later, None));
    replica.resume_proposals();
    assert_eq!(
        replica.propose_in_sync(),
        Some(joins.clone()),
        "the same once more, whatever happened since"
    );
    let again = replica.proposal_answered(&joins, ProposalAnswer::Refused, &mut stage.woken);
    assert_eq!(
        (again, replica.high_watermark()),
        (AskAgain::Later, Offset(0)),
        "the unanswered request may still arrive"
    );
}

#[test]
fn newer_metadata_ends_a_proposal() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.catch_up(2);
    let joins = stage.nodes[0].replica.propose_in_sync().unwrap();
    let state = stage.state(0, 1, 2, &[0, 1]);
    let replica = &mut stage.nodes[0].replica;
    replica.lead(&state, &mut stage.woken);
    assert_eq!(
        replica.proposal_answered(&joins, ProposalAnswer::Refused, &mut stage.woken),
        AskAgain::No
    );
    assert_eq!(replica.propose_in_sync().unwrap().partition_epoch, 2);
}

#[test]
fn m17_a_new_follower_keeps_what_its_watermark_does_not_know_of() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    stage.catch_up(2);
    assert_eq!((stage.watermark(0), stage.watermark(2)), (1, 0));
    stage.elect(1, 2, ALL);
    assert_eq!(stage.fetch(2), Heard::Records(0));
    assert_eq!(stage.end(2), 1);
}

#[test]
fn m19_a_follower_of_another_epoch_is_not_heard() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.learn(1, 0, 2, ALL);
    assert_eq!(stage.fetch(1), Heard::Refused(ErrorCode::UnknownLeaderEpoch));
    stage.learn(0, 0, 3, ALL);
    assert_eq!(stage.fetch(1), Heard::Refused(ErrorCode::FencedLeaderEpoch));
    let mut mute = stage.question(1, false);
    mute.fetch.current_leader_epoch = None;
    assert!(
        stage.ask(0, &mute).is_err(),
        "nor one that does not say which it means"
    );
}

// KAFKA-18723: the response is a file range, which the deposed leader has truncated and rewritten before it was sent.
#[test]
fn a_follower_takes_no_batch_of_a_later_epoch_from_its_deposed_leader() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.fetch(2);
    let asked = stage.nodes[2].replica.follower_position().unwrap().asked();
    stage.learn(1, 1, 2, ALL);
    stage.append(1).unwrap();
    stage.append(1).unwrap();
    let rewritten = stage.nodes[1].replica.fetch(&fetch(1, LogEnd)).unwrap();
    let marks = LeadersMarks {
        tier: None,
        age_ms: 0,
        high_watermark: Offset(0),
        log_start_offset: Offset(0),
    };
    let records = rewritten.records.to_bytes().unwrap();
    let follower = &mut stage.nodes[2].replica;
    let appended = follower.append_fetched(asked, &records, marks, NOW, &mut stage.woken);
    assert!(appended.is_err(), "{appended:?}");
    stage.learn(2, 1, 2, ALL);
    assert_eq!(stage.fetch(2), Heard::Cut(0), "its uncommitted record is found");
    assert_eq!(stage.fetch(2), Heard::Records(2));
}

#[test]
fn m20_who_was_elected_uncleanly_answers_nobody_before_its_log_is_durable() {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.fetch(1);
    let state = Leadership {
        is_recovering: true,
        ..stage.state(1, 2, 2, &[1])
    };
    stage.nodes[1].replica.lead(&state, &mut stage.woken);
    stage.learn(2, 1, 2, &[1]);
    assert!(stage.nodes[1].replica.is_recovering());
    assert_eq!(stage.fetch(2), Heard::Refused(ErrorCode::NotLeaderOrFollower));
    assert!(matches!(
        stage.append(1),
        Err(AppendRefused::Leader(LeaderRefusal::Recovering))
    ));
    assert_eq!(stage.proposes(1), None);
    stage.sync(1);
    assert_eq!(stage.fetch(2), Heard::Records(1));
    assert_eq!(
        stage.proposes(1),
        Some(vec![1]),
        "the controller is to hear of it"
    );
}

#[test]
fn a_recovery_is_reported_again_if_another_change_overtook_the_report() {
    let mut stage = Stage::new();
    stage.least = 1;
    for (partition_epoch, is_recovering) in [(1, true), (2, true), (3, false)] {
        let state = Leadership {
            is_recovering,
            ..stage.state(0, 1, partition_epoch, &[0])
        };
        stage.nodes[0].replica.lead(&state, &mut stage.woken);
        stage.sync(0);
        assert_eq!(stage.proposes(0), is_recovering.then(|| vec![0]));
        stage.nodes[0].replica.lead(&state, &mut stage.woken);
        assert_eq!(stage.proposes(0), None, "once for each partition epoch");
    }
}

#[test]
fn an_epoch_in_which_nothing_was_written_does_not_take_the_records_of_an_older_one() {
    let mut stage = Stage::new();
    stage.elect(0, 4, ALL);
    stage.append(0).unwrap();
    stage.elect(1, 5, ALL);
    assert!(!stage.nodes[1].replica.has_empty_epoch() || stage.end(1) == 0);
    stage.elect(0, 6, ALL);
    assert!(stage.nodes[1].replica.has_empty_epoch());
    assert_eq!(stage.fetch(1), Heard::Cut(0));
    assert_eq!(stage.fetch(1), Heard::Records(1));
    let log = stage.nodes[1].replica.log();
    assert_eq!(
        (log.latest_epoch(), log.epoch_of(Offset(0))),
        (Some(LeaderEpoch(4)), Some(LeaderEpoch(4)))
    );
}

#[test]
fn an_epoch_in_which_nothing_was_written_is_in_no_newer_ones_way() {
    let mut stage = Stage::new();
    stage.elect(0, 4, ALL);
    stage.append(0).unwrap();
    stage.catch_up(1);
    stage.elect(1, 5, ALL);
    stage.elect(0, 6, ALL);
    assert!(stage.nodes[1].replica.has_empty_epoch());
    // A cut waits for the disk, and whoever led many partitions has as many to make before anything is written again.
    assert_eq!(stage.fetch(1), Heard::Records(0));
    stage.append(0).unwrap();
    assert_eq!(stage.fetch(1), Heard::Records(1));
    let log = stage.nodes[1].replica.log();
    let epochs = [0, 1].map(|offset| log.epoch_of(Offset(offset)).unwrap().0);
    assert_eq!(epochs, [4, 6]);
}

#[test]
fn who_leads_in_an_epoch_that_the_log_had_at_the_start_is_put_out_of_use() {
    let mut stage = Stage::new();
    stage.elect(0, 3, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    let disk = stage.nodes[0].disk.clone();
    disk.restart();
    let checkpoint = storage::LogCheckpoint {
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        compacted_upto: Offset::ZERO,
        shutdown: storage::Shutdown::Unclean,
    };
    let (log, _) = Log::open(place(&disk), checkpoint, Arc::default(), NOW).unwrap();
    stage.nodes[0].replica = Replica::new(log, Durability::Fsync, Offset::ZERO);
    stage.learn(0, 0, 3, ALL);
    let replica = &mut stage.nodes[0].replica;
    assert!(replica.is_offline());
    assert!(matches!(replica.take_breach(), Some(Breach::EpochAgain { .. })));
}

/// Whether followers are late after so many looks, one every quarter of the lag.
fn look(stage: &mut Stage, from_ms: i64, looks: i64) -> Vec<bool> {
    let interval = lag_look_interval_ms(LAG_MS);
    let replica = &mut stage.nodes[0].replica;
    let looks = (0..looks)
        .map(|it| replica.look_for_late_followers(from_ms + it * interval, LAG_MS, &mut Vec::new()));
    looks.collect()
}

#[test]
fn rule_46_who_lacks_a_record_for_too_long_leaves_and_comes_back_once_it_has_everything() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    assert_eq!(look(&mut stage, 0, 4), [true; 4]);
    assert_eq!(stage.proposes(0), None);
    look(&mut stage, 1_000, 1);
    assert_eq!(stage.proposes(0), Some(vec![0, 1]));
    let state = stage.state(0, 1, 2, &[0, 1]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert_eq!(stage.watermark(0), 1);
    assert_eq!(stage.proposes(0), None);
    stage.catch_up(2);
    assert_eq!(stage.proposes(0), Some(vec![0, 1, 2]));
}

#[test]
fn the_first_append_after_a_long_silence_makes_nobody_late() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    look(&mut stage, 0, 2);
    stage.catch_up(2);
    assert_eq!(look(&mut stage, 500, 1), [false], "nobody lacks anything");
    stage.append(0).unwrap();
    look(&mut stage, 3_600_000, 2);
    assert_eq!(stage.proposes(0), None);
}

#[test]
fn a_leader_that_stood_still_throws_nobody_out() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    look(&mut stage, 0, 2);
    look(&mut stage, 60_000, 1);
    assert_eq!(stage.proposes(0), None);
}

#[test]
fn rule_35_the_watermark_waits_for_who_is_about_to_join() {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, &[0]);
    stage.append(0).unwrap();
    stage.fetch(1);
    stage.fetch(1);
    // It is as fast as the leader, and behind it all the time.
    stage.append(0).unwrap();
    stage.sync(0);
    assert_eq!(stage.watermark(0), 0);
    stage.sync(1);
    stage.report(1);
    assert_eq!((stage.watermark(0), stage.proposes(0)), (1, Some(vec![0, 1])));
}

#[test]
fn consumers_read_from_a_follower_up_to_its_own_watermark() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    stage.catch_up(2);
    let nearby = Fetch {
        source: Source::AnyReplica,
        current_leader_epoch: Some(LeaderEpoch(1)),
        ..fetch(0, ReadUncommitted)
    };
    let read = |stage: &Stage| spans(&stage.nodes[1].replica.fetch(&nearby).unwrap()).len();
    assert_eq!(read(&stage), 0);
    stage.fetch(1);
    assert_eq!(read(&stage), 1);
    let from_leader = fetch(0, ReadUncommitted);
    let refused = stage.nodes[1].replica.fetch(&from_leader).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::NotLeaderOrFollower);
    let near: Vec<_> = stage.nodes[0]
        .replica
        .read_replicas(Offset(1))
        .map(|it| it.id.0)
        .collect();
    assert_eq!(
        (near, stage.nodes[0].replica.read_replicas(Offset(2)).count()),
        (vec![1, 2], 0)
    );
}

#[test]
fn a_late_word_of_one_process_takes_nothing_back() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.fetch(1);
    let early = stage.question(1, false);
    stage.catch_up(1);
    stage.ask(0, &early).unwrap();
    stage.sync(0);
    stage.catch_up(2);
    assert_eq!(
        stage.watermark(0),
        1,
        "the sync was told on another connection, and before"
    );
}

#[test]
fn rule_70_a_follower_before_the_leaders_start_begins_anew_there() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    for _ in 0..3 {
        stage.append(0).unwrap();
    }
    stage.sync(0);
    stage.catch_up(1);
    stage.fetch(1);
    let marks = LeadersMarks {
        tier: None,
        age_ms: 0,
        high_watermark: Offset(3),
        log_start_offset: Offset(2),
    };
    let replica = &mut stage.nodes[1].replica;
    let asked = (replica.following().unwrap(), Offset(3));
    replica
        .append_fetched(asked, &Bytes::new(), marks, NOW, &mut stage.woken)
        .unwrap();
    assert_eq!(replica.log().log_start_offset(), Offset(2));
    stage.elect(1, 2, &[1]);
    assert_eq!(stage.fetch(2), Heard::Refused(ErrorCode::OffsetOutOfRange));
    let Node { disk, replica, .. } = &mut stage.nodes[2];
    let dir = storage::LogDir::open(Arc::new(disk.clone()), std::path::Path::new("/data")).unwrap();
    let announced = replica.announce_cut(Offset(0)).unwrap();
    let ticket = dir.begin_cut(None, || Ok(announced)).unwrap().unwrap();
    replica
        .restart_at(ticket, Offset(2), NOW, &mut stage.woken)
        .unwrap();
    assert_eq!(stage.fetch(2), Heard::Records(1));
    assert_eq!(
        (stage.end(2), stage.nodes[2].replica.log().log_start_offset()),
        (3, Offset(2))
    );
}

#[test]
fn a_follower_that_was_cut_where_its_log_begins_goes_on_there() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    stage.catch_up(2);
    stage.append(0).unwrap();
    stage.fetch(2);
    // Retention took what was committed; the rest nobody else has.
    let replica = &mut stage.nodes[2].replica;
    let marks = LeadersMarks {
        tier: None,
        age_ms: 0,
        high_watermark: Offset(2),
        log_start_offset: Offset(2),
    };
    let asked = (replica.following().unwrap(), Offset(3));
    replica
        .append_fetched(asked, &Bytes::new(), marks, NOW, &mut stage.woken)
        .unwrap();
    stage.elect(1, 2, ALL);
    stage.append(1).unwrap();
    assert_eq!(stage.fetch(2), Heard::Cut(2));
    assert_eq!(stage.fetch(2), Heard::Records(1));
    assert_eq!((stage.end(2), stage.watermark(2)), (3, 2));
}

#[test]
fn a_cut_below_the_watermark_is_told_as_loss() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    stage.catch_up(2);
    stage.fetch(1);
    assert_eq!(stage.cut(1, Offset(1)), None);
    let loss = CutLoss {
        committed: Offset(1),
        end: Offset(0),
    };
    assert_eq!(stage.cut(1, Offset(0)), Some(loss));
}

#[test]
fn rule_123_a_deletion_is_done_when_the_log_of_every_replica_that_is_there_begins_behind_it() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    for _ in 0..3 {
        stage.append(0).unwrap();
    }
    stage.sync(0);
    stage.catch_up(1);
    stage.catch_up(2);
    let leader = &mut stage.nodes[0].replica;
    let deleted = leader.delete_records(Some(Offset(2)), &mut stage.woken).unwrap();
    assert_eq!((deleted.required, deleted.low_watermark), (Offset(2), Offset(0)));
    assert_eq!(leader.log().log_start_offset(), Offset(2));
    leader.park_deletion(deleted.required, "deletion");
    stage.woken.clear();
    // The first answer tells a follower, its next question tells the leader.
    stage.fetch(1);
    stage.fetch(1);
    stage.fetch(2);
    assert_eq!(stage.nodes[2].replica.log().log_start_offset(), Offset(2));
    assert!(stage.woken.is_empty(), "one has not said that it knows");
    stage.fetch(2);
    assert!(
        matches!(
            stage.woken[..],
            [Woken::Produce {
                token: "deletion",
                outcome: ProduceOutcome::Replicated
            }]
        ),
        "{:?}",
        stage.woken
    );
    assert_eq!(stage.nodes[0].replica.low_watermark(), Some(Offset(2)));
}

#[test]
fn a_deletion_does_not_wait_for_a_replica_that_is_not_there() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.sync(0);
    stage.catch_up(1);
    let leader = &mut stage.nodes[0].replica;
    let deleted = leader.delete_records(None, &mut stage.woken).unwrap();
    assert_eq!((deleted.required, deleted.is_everywhere()), (Offset(1), false));
    leader.park_deletion(deleted.required, "deletion");
    stage.woken.clear();
    stage.fetch(1);
    stage.fetch(1);
    assert!(stage.woken.is_empty(), "the third was never heard of");
    let mut state = stage.state(0, 1, 2, &[0, 1]);
    state.members[2].is_active = false;
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert!(matches!(
        stage.woken[..],
        [Woken::Produce {
            token: "deletion",
            ..
        }]
    ));
}

#[test]
fn only_what_is_committed_can_be_deleted_and_only_by_who_leads() {
    let mut stage = Stage::new();
    stage.elect(0, 1, ALL);
    stage.append(0).unwrap();
    stage.sync(0);
    let mut delete = |id: usize, upto| {
        let refused = stage.nodes[id].replica.delete_records(upto, &mut stage.woken);
        refused.unwrap_err().code()
    };
    assert_eq!(delete(0, Some(Offset(1))), ErrorCode::OffsetOutOfRange);
    assert_eq!(delete(0, Some(Offset(-2))), ErrorCode::OffsetOutOfRange);
    assert_eq!(delete(1, None), ErrorCode::NotLeaderOrFollower);
}

#[test]
fn a_follower_that_ends_inside_of_a_batch_begins_anew_only_if_the_leader_has_deleted_all_it_has() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.elect(1, 2, &[1]);
    let (sent, leader) = (batch(BatchBuilder::new(), &[NOW; 3]), &mut stage.nodes[1].replica);
    leader
        .append(&sent, Origin::Client, Acks::Leader, NOW, &mut stage.woken)
        .unwrap();
    let read = leader
        .log()
        .reader()
        .read(Offset(0), 1, Offset(3), FirstBatch::Whole);
    let records = read.unwrap().records.to_bytes().unwrap();
    let follower = &mut stage.nodes[0].replica;
    let asked = follower.follower_position().unwrap().asked();
    let begins_anew = [0, 1].map(|start| {
        let marks = LeadersMarks {
            tier: None,
            age_ms: 0,
            high_watermark: Offset(3),
            log_start_offset: Offset(start),
        };
        let appended = follower.append_fetched(asked, &records, marks, NOW, &mut stage.woken);
        matches!(
            appended.unwrap_err(),
            crate::FollowRefused::InsideOfBatch(Offset(0))
        )
    });
    assert_eq!(begins_anew, [false, true]);
}

/// Gives node 0 an empty response from a leader whose log starts at an offset and ends at 1.
fn is_uncompared(stage: &mut Stage, leaders_start: i64) -> bool {
    let follower = &mut stage.nodes[0].replica;
    let asked = follower.follower_position().unwrap().asked();
    let marks = LeadersMarks {
        tier: None,
        age_ms: 0,
        high_watermark: Offset(1),
        log_start_offset: Offset(leaders_start),
    };
    let appended = follower.append_fetched(asked, &bytes::Bytes::new(), marks, NOW, &mut stage.woken);
    matches!(appended, Err(crate::FollowRefused::Uncompared(Offset(1))))
}

#[test]
fn uncommitted_records_of_an_earlier_epoch_that_end_where_the_leader_begins_are_not_kept() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    stage.append(0).unwrap();
    stage.elect(1, 2, &[1]);
    assert!(is_uncompared(&mut stage, 1));
    assert_eq!(stage.nodes[0].replica.high_watermark(), Offset(0));
}

#[test]
fn an_open_transaction_that_ends_where_an_unclean_leader_begins_is_not_kept() {
    for (is_open, deleted) in [(false, 0), (true, 0), (true, 1)] {
        let mut stage = Stage::new();
        stage.least = 1;
        stage.elect(0, 1, &[0]);
        let sent = match is_open {
            true => producer(1, 0).transactional(),
            false => producer(1, 0),
        };
        let (sent, first) = (batch(sent, &[NOW]), &mut stage.nodes[0].replica);
        first
            .append(&sent, Origin::Client, Acks::All, NOW, &mut stage.woken)
            .unwrap();
        stage.sync(0);
        let first = &mut stage.nodes[0].replica;
        assert_eq!(first.high_watermark(), Offset(1));
        first
            .delete_records(Some(Offset(deleted)), &mut stage.woken)
            .unwrap();

        stage.elect(1, 2, &[1]);
        stage.append(1).unwrap();
        stage.sync(1);
        let unclean = &mut stage.nodes[1].replica;
        unclean.delete_records(Some(Offset(1)), &mut stage.woken).unwrap();
        stage.append(1).unwrap();
        stage.sync(1);
        for _ in 0..3 {
            stage.fetch(0);
            stage.sync(0);
        }
        let follower = &stage.nodes[0].replica;
        assert_eq!(follower.last_stable_offset(), Offset(2));
        // The election may have been clean, and the producer may go on.
        assert!(follower.log().knows_sequence(model::ProducerId(1)));
    }
}

/// Node 0 has committed one batch of an open transaction, and follows a new leader.
fn follower_with_an_open_transaction() -> Stage {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, &[0]);
    let sent = batch(producer(1, 0).transactional(), &[NOW]);
    let first = &mut stage.nodes[0].replica;
    first
        .append(&sent, Origin::Client, Acks::All, NOW, &mut stage.woken)
        .unwrap();
    stage.sync(0);
    stage.elect(1, 2, &[0, 1]);
    stage
}

#[test]
fn a_follower_that_drops_an_open_transaction_restarts_without_lowering_its_checkpoints() {
    let mut stage = follower_with_an_open_transaction();
    assert!(is_uncompared(&mut stage, 1));
    let follower = &mut stage.nodes[0].replica;
    let _announced = follower.announce_restart(Offset(1)).unwrap();
    assert_eq!(follower.high_watermark_to_note(), Offset(1));
}

#[test]
fn an_interrupted_restart_is_repeated_under_a_leader_whose_log_starts_earlier() {
    let mut stage = follower_with_an_open_transaction();
    assert!(is_uncompared(&mut stage, 1));
    stage.elect(2, 3, &[1, 2]);
    assert!(is_uncompared(&mut stage, 0));
}

#[test]
fn a_follower_that_diverged_below_the_leaders_start_joins_only_after_dropping_its_records() {
    let mut stage = Stage::new();
    stage.least = 1;
    for (leader, epoch, in_sync) in [(0, 1, &[0, 1][..]), (1, 2, &[1])] {
        stage.elect(leader, epoch, in_sync);
        stage.append(leader).unwrap();
        stage.sync(leader);
    }
    let leader = &mut stage.nodes[1].replica;
    leader.delete_records(None, &mut stage.woken).unwrap();

    stage.report(0);
    stage.ask(1, &stage.question(0, false)).unwrap();
    assert_eq!(stage.proposes(1), None);
    assert_eq!(stage.fetch(0), Heard::Cut(1));
    stage.fetch(0);
    assert_eq!(stage.proposes(1), Some(vec![1, 0]));
}

#[test]
fn only_a_follower_that_the_watermark_does_not_wait_for_may_be_throttled() {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, &[0, 1]);
    let commit = |stage: &mut Stage| {
        stage.append(0).unwrap();
        stage.sync(0);
        stage.catch_up(1);
    };
    let may = |stage: &Stage, id, offset| stage.nodes[0].replica.may_hold_back(broker(id), Offset(offset));
    commit(&mut stage);
    assert!(!may(&stage, 1, 0), "it is in sync");
    assert!(may(&stage, 2, 0));
    stage.fetch(2);
    commit(&mut stage);
    assert_eq!(stage.watermark(0), 2);
    assert!(!may(&stage, 2, 1), "with this fetch it begins to be waited for");
}
