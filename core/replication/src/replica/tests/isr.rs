//! When a follower may join the ISR, and how long the high watermark waits for one that was proposed.

use super::stage::*;
use super::*;

/// Leader 0 has proposed follower 2 and was refused. Offset 0 is on every replica but that one.
fn refused(isr: &[usize]) -> Stage {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, isr);
    stage.catch_up(2);
    let proposal = stage.nodes[0].replica.propose_in_sync().unwrap();
    stage.append(0).unwrap();
    stage.sync(0);
    if isr.contains(&1) {
        stage.catch_up(1);
    }
    respond(&mut stage, &proposal, ProposalAnswer::Refused);
    stage
}

fn respond(stage: &mut Stage, proposal: &InSyncProposal, answer: ProposalAnswer) {
    let leader = &mut stage.nodes[0].replica;
    leader.proposal_answered(proposal, answer, &mut stage.woken);
    leader.resume_proposals();
}

/// Responds to the next proposal that it changes nothing, and returns its members.
fn unchanged(stage: &mut Stage) -> Vec<i32> {
    let proposal = stage.nodes[0].replica.propose_in_sync().unwrap();
    respond(stage, &proposal, ProposalAnswer::Made { partition_epoch: 1 });
    proposal.in_sync.iter().map(|(id, _)| id.0).collect()
}

#[test]
fn m21_the_high_watermark_waits_for_a_refused_follower_until_the_partition_epoch_moves() {
    let mut stage = refused(&[0, 1]);
    assert_eq!(stage.watermark(0), 0);
    let state = stage.state(0, 1, 2, &[0, 1]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    assert_eq!(stage.watermark(0), 1);
}

#[test]
fn a_refused_leader_reorders_its_isr_to_move_the_partition_epoch() {
    let mut stage = refused(&[0, 1]);
    assert_eq!(unchanged(&mut stage), [1, 0]);
    assert_eq!(stage.watermark(0), 0);
    assert_eq!(stage.proposes(0), Some(vec![0, 1]), "one of two orders is new");
}

#[test]
fn a_leader_alone_in_the_isr_goes_on_if_the_controller_does_not_move_the_epoch() {
    let mut stage = refused(&[0]);
    assert_eq!(unchanged(&mut stage), [0]);
    assert_eq!(stage.watermark(0), 1);
}

fn append_acks_1(stage: &mut Stage, batches: usize) {
    for _ in 0..batches {
        let sent = batch(BatchBuilder::new(), &[NOW]);
        let leader = &mut stage.nodes[0].replica;
        let appended = leader.append(&sent, Origin::Client, Acks::Leader, NOW, &mut stage.woken);
        appended.unwrap();
    }
}

// KAFKA-19996: the high watermark stands still, so a follower is there with its first fetch.
#[test]
fn below_the_minimum_a_follower_joins_only_with_what_was_written_meanwhile() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0]);
    append_acks_1(&mut stage, 3);
    for _ in 0..3 {
        stage.fetch_one(1);
        assert_eq!(stage.proposes(0), None);
    }
    stage.catch_up(1);
    assert_eq!(stage.proposes(0), Some(vec![0, 1]));
}

#[test]
fn below_the_minimum_a_follower_joins_although_producers_stay_ahead_of_it() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0]);
    for _ in 0..3 {
        append_acks_1(&mut stage, 1);
        stage.fetch(1);
    }
    append_acks_1(&mut stage, 1);
    assert_eq!(stage.proposes(0), Some(vec![0, 1]));
}

#[test]
fn below_the_minimum_having_kept_up_before_an_outage_does_not_count() {
    let mut stage = Stage::new();
    stage.elect(0, 1, &[0, 1]);
    for _ in 0..3 {
        append_acks_1(&mut stage, 1);
        stage.catch_up(1);
    }
    // Fenced and unfenced, without a restart.
    let state = stage.state(0, 1, 2, &[0]);
    stage.nodes[0].replica.lead(&state, &mut stage.woken);
    append_acks_1(&mut stage, 3);
    for _ in 0..3 {
        assert_eq!(stage.proposes(0), None);
        stage.fetch_one(1);
    }
}
