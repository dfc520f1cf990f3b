//! A share partition against the responses of its coordinator.

use share::{AcquireMode, Content, Verdict};

use super::*;

const RULES: Rules = Rules {
    lock_ms: 30_000,
    delivery_limit: 5,
    max_locks: 100,
    renews: true,
    has_dead_letters: true,
};

fn step(leader: &mut ShareLeader<u8, ErrorCode>, outcome: Outcome<ErrorCode>, has_sessions: bool) -> Command {
    let context = Context {
        rules: &RULES,
        has_sessions,
        keeps_state: true,
    };
    leader.step(0, outcome, context)
}

/// A share partition whose write of a rejected record is in flight.
fn rejecting() -> ShareLeader<u8, ErrorCode> {
    let mut leader = ShareLeader::new(LeaderEpoch(1));
    assert!(matches!(step(&mut leader, Outcome::Done, true), Command::Read));
    let stored = ShareState {
        start_offset: 0,
        ..ShareState::default()
    };
    assert!(matches!(
        step(&mut leader, Outcome::Read(stored), true),
        Command::Idle(_)
    ));
    let ask = Ask {
        member: "m".into(),
        max_records: 1,
        mode: AcquireMode::BatchOptimized,
        batch_size: 1,
    };
    let batch = Outline {
        offsets: 0..1,
        content: Content::Records,
    };
    assert_eq!(leader.acquire(0, &ask, (0, &[batch]), &RULES).unwrap().len(), 1);
    let rejected = Acknowledgement {
        offsets: 0..1,
        verdict: Verdict::Reject,
    };
    assert_eq!(
        leader.acknowledge(0, ("m", 7), &[rejected], &RULES),
        Some(Ok(true))
    );
    assert!(matches!(
        step(&mut leader, Outcome::Done, true),
        Command::Write(..)
    ));
    assert_eq!(leader.woken.acknowledged, []);
    leader
}

#[test]
fn without_sessions_the_state_is_reread_before_the_last_dead_letter_is_archived() {
    let mut leader = rejecting();
    assert!(matches!(
        step(&mut leader, Outcome::Done, false),
        Command::Idle(_)
    ));
    assert_eq!(leader.woken.acknowledged, [(7, Ok(()))]);
    leader.partition().unwrap().unwrap().lettered(0..1);
    assert!(matches!(step(&mut leader, Outcome::Done, false), Command::Read));
    // The group was deleted meanwhile.
    assert!(matches!(
        step(&mut leader, Outcome::Read(ShareState::default()), false),
        Command::End
    ));
}

#[test]
fn a_fenced_write_ends_the_share_partition_and_fails_its_acknowledgements() {
    let mut leader = rejecting();
    let fenced = Outcome::Failed(ErrorCode::FencedStateEpoch);
    assert!(matches!(step(&mut leader, fenced, true), Command::End));
    assert_eq!(
        leader.woken.acknowledged,
        [(7, Err(ErrorCode::NotLeaderOrFollower))]
    );
}
