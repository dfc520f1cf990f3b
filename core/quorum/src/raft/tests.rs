//! The machine alone, step by step: what the seeds of `tests/it/elections.rs` meet too rarely.

use std::sync::Arc;

use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset, Uuid};
use storage::Random;

use super::*;

/// A log by the epochs of its records.
#[derive(Clone, Debug, Default)]
struct Epochs(Vec<i32>);

impl Epochs {
    fn point(&self, end: usize) -> LogPoint {
        LogPoint {
            epoch: LeaderEpoch(end.checked_sub(1).map_or(0, |last| self.0[last])),
            offset: Offset(i64::try_from(end).unwrap()),
        }
    }
}

impl LogView for Epochs {
    fn start(&self) -> LogPoint {
        LogPoint::default()
    }

    fn end(&self) -> LogPoint {
        self.point(self.0.len())
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> LogPoint {
        self.point(self.0.partition_point(|of_record| *of_record <= epoch.0))
    }

    fn latest_snapshot(&self) -> Option<LogPoint> {
        None
    }
}

fn node(id: i32) -> Node {
    Node {
        id: BrokerId(id),
        endpoints: Arc::new([]),
    }
}

fn key(id: i32) -> ReplicaKey {
    ReplicaKey {
        id: BrokerId(id),
        directory_id: Uuid([1; 16]),
    }
}

/// Node 1 of three, in epoch 1.
struct Stage {
    raft: Raft,
    log: Epochs,
    now_ms: i64,
    random: Random,
}

impl Stage {
    fn new(log: &[i32]) -> Stage {
        let log = Epochs(log.to_vec());
        let voter = |id| VoterNode {
            key: key(id),
            node: node(id),
        };
        let start = Start {
            me: node(1),
            key: key(1),
            config: RaftConfig::default(),
            remembered: Remembered {
                epoch: LeaderEpoch(1),
                leader: None,
                voted: None,
            },
            voters: VoterHistory::new(VoterSet((1..=3).map(voter).collect())),
            bootstrap: Vec::new(),
            durable_end: log.end().offset,
            high_watermark: Offset::ZERO,
        };
        let mut random = Random::new(1);
        Stage {
            raft: Raft::new(start, 0, &mut random),
            log,
            now_ms: 0,
            random,
        }
    }

    fn step(&mut self, input: Input) -> Vec<Output> {
        self.raft.step(self.now_ms, &mut self.random, &self.log, input)
    }

    fn ask(&mut self, request: Request) -> Vec<Output> {
        self.step(Input::Request(Ticket(7), request))
    }

    /// Lets time pass as far as the next deadline.
    fn wait(&mut self) -> Vec<Output> {
        self.now_ms = self.raft.next_deadline();
        self.step(Input::Tick)
    }

    fn votes(&mut self, epoch: i32, id: i32, is_pre_vote: bool) -> bool {
        let candidacy = Candidacy {
            epoch: LeaderEpoch(epoch),
            candidate: key(id),
            voter: key(1),
            end: LogPoint {
                epoch: LeaderEpoch(99),
                offset: Offset(99),
            },
            is_pre_vote,
        };
        let out = self.ask(Request::Vote(candidacy));
        out.iter().any(|output| match output {
            Output::Reply(_, response) => response.body == Body::Vote { is_granted: true },
            _ => false,
        })
    }

    fn follow(&mut self, epoch: i32, leader: i32) -> Vec<Output> {
        self.ask(Request::Begin {
            epoch: LeaderEpoch(epoch),
            leader: node(leader),
        })
    }

    /// The leader answers a fetch with records.
    fn fetched(&mut self, flight: Flight, epoch: i32, leader: i32) -> Vec<Output> {
        let response = Response {
            standing: Standing {
                refusal: None,
                epoch: LeaderEpoch(epoch),
                leader: Some(node(leader)),
            },
            body: Body::Records {
                high_watermark: Offset::ZERO,
                records: Bytes::from_static(b"some"),
            },
        };
        self.step(Input::Response(flight, response))
    }
}

fn fetch(out: &[Output]) -> Option<(Flight, Fetch)> {
    out.iter().find_map(|output| match output {
        Output::Send(flight, _, Request::Fetch(fetch)) => Some((*flight, *fetch)),
        _ => None,
    })
}

#[test]
fn a_voter_votes_once_an_epoch_also_after_a_new_start() {
    let mut stage = Stage::new(&[1]);
    assert!(stage.votes(2, 2, false) && stage.votes(2, 2, false));
    assert!(!stage.votes(2, 3, false));
    let mut again = Stage::new(&[1]);
    again.raft.remembered = stage.raft.remembered;
    assert!(!again.votes(2, 3, false) && again.votes(3, 3, false));
}

#[test]
fn who_hears_its_leader_wants_no_other() {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    assert!(stage.votes(1, 3, true), "it may be gone");
    stage.fetched(flight, 1, 2);
    assert!(!stage.votes(1, 3, true));
}

#[test]
fn a_fetch_promises_only_what_is_durable() {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    stage.fetched(flight, 1, 2);
    stage.log.0.push(1);
    assert_eq!(fetch(&stage.step(Input::Appended)), None);
    // The disk takes its time; the leader is given up, and looked for.
    for _ in 0..100 {
        assert_eq!(fetch(&stage.wait()), None);
    }
    stage.follow(2, 3);
    let (_, promised) = fetch(&stage.step(Input::Synced(Offset(2)))).unwrap();
    assert_eq!(promised.end.offset, Offset(2));
}

// KAFKA-18723: Apache Kafka's leader sends a file range, which it may have truncated and rewritten meanwhile.
#[test]
fn a_follower_appends_no_batch_of_a_later_epoch() {
    let appends = |batch_epoch: i32| {
        let mut stage = Stage::new(&[1]);
        let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
        let mut builder = wire::records::BatchBuilder::new();
        builder.append(0, None, Some(b"record"), &[]).unwrap();
        let mut bytes = builder.build().unwrap().to_vec();
        bytes[12..16].copy_from_slice(&batch_epoch.to_be_bytes());
        let response = Response {
            standing: Standing {
                refusal: None,
                epoch: LeaderEpoch(1),
                leader: Some(node(2)),
            },
            body: Body::Records {
                high_watermark: Offset::ZERO,
                records: bytes.into(),
            },
        };
        let out = stage.step(Input::Response(flight, response));
        out.iter().any(|output| matches!(output, Output::Append(_)))
    };
    assert_eq!([1, 2].map(appends), [true, false]);
}

#[test]
fn what_is_being_written_is_waited_for_whoever_leads() {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    assert!(matches!(stage.fetched(flight, 1, 2)[..], [Output::Append(_), ..]));
    assert_eq!(
        fetch(&stage.follow(2, 3)),
        None,
        "the end of the log is not known"
    );
    stage.log.0.push(1);
    stage.step(Input::Synced(Offset(2)));
    let (_, promised) = fetch(&stage.step(Input::Appended)).unwrap();
    assert_eq!(promised.end.offset, Offset(2));
}

/// Elected by node 2, with what it has to write done.
fn leading(log: &[i32]) -> Stage {
    let mut stage = Stage::new(log);
    for _ in 0..20 {
        let mut out = stage.wait();
        while let Some(output) = out.pop() {
            if let Output::Send(flight, to, Request::Vote(_)) = output
                && to.id == BrokerId(2)
            {
                let response = Response {
                    standing: Standing {
                        leader: None,
                        ..stage.raft.standing(None)
                    },
                    body: Body::Vote { is_granted: true },
                };
                out.extend(stage.step(Input::Response(flight, response)));
            }
        }
        if stage.raft.is_leader() {
            stage.log.0.push(stage.raft.epoch().0);
            stage.step(Input::Appended);
            stage.step(Input::Synced(stage.log.end().offset));
            return stage;
        }
    }
    panic!("not elected");
}

#[test]
fn records_of_earlier_epochs_are_committed_with_one_of_the_own() {
    let mut stage = leading(&[1, 1]);
    let epoch = stage.raft.epoch();
    let mut told = |end: usize| {
        let fetch = Fetch {
            epoch,
            replica: key(2),
            end: stage.log.point(end),
            high_watermark: Offset::ZERO,
            max_wait_ms: 0,
        };
        stage.ask(Request::Fetch(fetch));
        stage.raft.high_watermark()
    };
    // A majority has both, and yet another leader could cut them (Raft, figure 8).
    assert_eq!(told(2), Offset::ZERO);
    assert_eq!(told(3), Offset(3));
}

#[test]
fn an_observer_is_forgotten_once_it_is_silent() {
    let mut stage = leading(&[1]);
    let mut observers = |id: i32, after_ms: i64| {
        stage.now_ms += after_ms;
        // Without a majority that asks there would be no leader to ask.
        for id in [2, id] {
            let fetch = Fetch {
                epoch: stage.raft.epoch(),
                replica: key(id),
                end: stage.log.end(),
                high_watermark: Offset::ZERO,
                max_wait_ms: 0,
            };
            stage.ask(Request::Fetch(fetch));
        }
        let (_, observers) = stage.raft.progress().unwrap();
        observers.iter().map(|it| it.replica.id.0).collect::<Vec<_>>()
    };
    assert_eq!(observers(8, 0), [8]);
    assert_eq!(observers(9, 299_999), [8, 9]);
    assert_eq!(observers(9, 1), [9]);
}

#[test]
fn who_lost_its_memory_votes_once_it_has_heard_all_others_and_in_a_later_epoch() {
    let mut stage = Stage::new(&[1]);
    stage.raft.has_forgotten();
    assert!(!stage.votes(2, 2, false));
    let mut answers = 0;
    while answers < 2 {
        assert!(!stage.votes(stage.raft.epoch().0, 2, true));
        let mut out = stage.wait();
        while let Some((flight, _)) = fetch(&out) {
            let standing = Standing {
                refusal: Some(Refusal::NotLeader),
                epoch: LeaderEpoch(4),
                leader: None,
            };
            out = stage.step(Input::Response(
                flight,
                Response {
                    standing,
                    body: Body::Nothing,
                },
            ));
            answers += 1;
        }
    }
    assert!(!stage.votes(4, 2, false) && stage.votes(5, 2, false));
}

#[test]
fn one_request_does_not_use_up_the_epochs() {
    let mut stage = Stage::new(&[1]);
    assert!(!stage.votes(i32::MAX, 2, false));
    stage.follow(i32::MAX, 2);
    assert_eq!(stage.raft.epoch(), LeaderEpoch(1));
}

#[test]
fn a_voter_that_fetches_a_snapshot_is_heard() {
    let mut stage = leading(&[1]);
    for position in 0..10 {
        stage.now_ms += 1_000;
        stage.ask(Request::FetchSnapshot {
            epoch: stage.raft.epoch(),
            replica: key(2),
            snapshot: stage.log.point(1),
            position,
        });
    }
    assert!(stage.raft.is_leader());
}

#[test]
fn a_voter_that_answers_and_does_not_fetch_is_told_who_leads_after_a_pause() {
    let begin = |out: Vec<Output>| {
        out.into_iter().find_map(|output| match output {
            Output::Send(flight, to, Request::Begin { .. }) if to.id == BrokerId(3) => Some(flight),
            _ => None,
        })
    };
    let mut stage = leading(&[1]);
    let flight = (0..9).find_map(|_| begin(stage.wait())).unwrap();
    let answer = Response {
        standing: stage.raft.standing(None),
        body: Body::Nothing,
    };
    assert_eq!(begin(stage.step(Input::Response(flight, answer))), None);
    // The other one keeps it in the lead.
    stage.ask(Request::FetchSnapshot {
        epoch: stage.raft.epoch(),
        replica: key(2),
        snapshot: stage.log.point(1),
        position: 0,
    });
    assert!((0..3).any(|_| begin(stage.wait()).is_some()));
}

#[test]
fn a_node_that_has_always_voted_alone_halts_when_another_says_that_it_leads() {
    let alone = || {
        let mut stage = Stage::new(&[]);
        let only = VoterNode {
            key: key(1),
            node: node(1),
        };
        stage.raft.voters = VoterHistory::new(VoterSet(vec![only]));
        stage.wait();
        assert!(stage.raft.is_leader());
        stage
    };
    for epoch in [1, 2, 9] {
        assert!(matches!(alone().follow(epoch, 2)[..], [Output::Halt(_)]));
    }
    // With another voter, even one that has left since, it may be a word from that time.
    let mut shrunk = alone();
    let only = shrunk.raft.voters().latest().clone();
    let three = Stage::new(&[]).raft.voters().latest().clone();
    shrunk.raft.voters_changed(Offset(1), three);
    shrunk.raft.voters_changed(Offset(2), only);
    assert!(matches!(shrunk.follow(1, 2)[..], [Output::Reply(..)]));
}

#[test]
fn who_lost_its_log_is_not_caught_up_by_a_leader_that_may_be_deposed() {
    let mut stage = Stage::new(&[]);
    stage.raft.be_wary();
    let mut out = stage.follow(1, 2);
    // Without a majority a leader goes on for three seconds, and keeps a fetch for half of one.
    for now_ms in (0..=4_000).step_by(500) {
        stage.now_ms = now_ms;
        let response = Response {
            standing: stage.raft.standing(None),
            body: Body::Records {
                high_watermark: Offset::ZERO,
                records: Bytes::new(),
            },
        };
        out = stage.step(Input::Response(fetch(&out).unwrap().0, response));
        assert_eq!(stage.raft.is_caught_up(), now_ms > 3_500, "at {now_ms}");
    }
}

/// Node 1 of a cluster that an ensemble coordinates.
fn of_ensemble(log: &[i32]) -> Stage {
    let mut stage = Stage::new(log);
    stage.raft.voters = VoterHistory::new(VoterSet::of_ensemble());
    stage
}

impl Stage {
    fn appoint(&mut self, epoch: i32, leader: i32) -> Vec<Output> {
        self.step(Input::Appointed(LeaderEpoch(epoch), Some(node(leader))))
    }

    /// The ensemble answers the fetch that is among some outputs.
    fn inherit(&mut self, asked: &[Output], body: Body) -> Vec<Output> {
        let standing = Standing {
            refusal: None,
            epoch: self.raft.epoch(),
            leader: None,
        };
        self.step(Input::Response(
            fetch(asked).unwrap().0,
            Response { standing, body },
        ))
    }

    /// Somebody says that it has the whole log.
    fn has_all(&mut self, replica: ReplicaKey) -> Vec<Output> {
        self.ask(Request::Fetch(Fetch {
            epoch: self.raft.epoch(),
            replica,
            end: self.log.end(),
            high_watermark: Offset::ZERO,
            max_wait_ms: 0,
        }))
    }
}

#[test]
fn who_is_appointed_leads_with_the_log_of_the_ensemble_and_commits_what_that_has() {
    let mut stage = of_ensemble(&[1, 1, 1]);
    let asked = stage.appoint(2, 1);
    let cut = stage.inherit(&asked, Body::Diverging(stage.log.point(2)));
    assert_eq!(cut, [Output::Truncate(Offset(2))]);
    assert!(!stage.raft.is_leader() && stage.raft.leader().is_none());
    stage.log.0.pop();
    let asked = stage.step(Input::Appended);
    let nothing = Body::Records {
        high_watermark: Offset(2),
        records: Bytes::new(),
    };
    stage.inherit(&asked, nothing);
    assert!(stage.raft.is_leader());
    stage.log.0.push(2);
    stage.step(Input::Appended);
    stage.step(Input::Synced(Offset(3)));
    for id in [2, 3] {
        stage.has_all(key(id));
    }
    assert_eq!(stage.raft.high_watermark(), Offset(2), "nodes do not count");
    assert!(stage.has_all(ENSEMBLE).contains(&Output::Leads(LeaderEpoch(2))));
    assert_eq!(stage.raft.high_watermark(), Offset(3));

    stage.now_ms += 60_000;
    assert!(stage.step(Input::Tick).is_empty(), "a write may take long");
    assert!(stage.step(Input::Resign).contains(&Output::Lost));
    assert!(
        fetch(&stage.appoint(2, 1)).is_none(),
        "nobody leads twice in an epoch"
    );
}

#[test]
fn beside_an_ensemble_nobody_names_a_leader_or_an_epoch() {
    let mut stage = of_ensemble(&[1]);
    assert!(!stage.votes(5, 2, false));
    stage.follow(5, 2);
    assert_eq!((stage.raft.epoch(), stage.raft.leader()), (LeaderEpoch(1), None));
    stage.appoint(3, 2);
    stage.appoint(2, 3);
    assert_eq!(stage.raft.leader(), Some(&node(2)));
    // One that is silent is asked again, for as long as the ensemble names no other.
    stage.now_ms += 60_000;
    stage.step(Input::Tick);
    let out = stage.wait();
    assert!(
        matches!(&out[..], [Output::Send(_, to, Request::Fetch(_))] if *to == node(2)),
        "{out:?}"
    );
}

#[test]
fn who_is_cut_off_from_the_ensemble_hears_of_the_next_leader_from_the_others() {
    let mut stage = of_ensemble(&[1]);
    stage.raft.ask_among(vec![node(1), node(3)]);
    let (flight, _) = fetch(&stage.step(Input::Tick)).unwrap();
    stage.fetched(flight, 4, 2);
    assert_eq!(
        (stage.raft.epoch(), stage.raft.leader()),
        (LeaderEpoch(4), Some(&node(2)))
    );
}

#[test]
fn an_ensemble_that_has_forgotten_takes_nothing_from_the_log() {
    let mut stage = of_ensemble(&[1, 1, 1]);
    stage.raft.vouch_for(Offset(3));
    let asked = stage.appoint(2, 1);
    let out = stage.inherit(&asked, Body::Diverging(stage.log.point(2)));
    assert!(matches!(out[0], Output::Halt(_)), "{out:?}");

    let mut stage = of_ensemble(&[1]);
    stage.appoint(2, 2);
    let out = stage.appoint(2, 3);
    assert!(matches!(out[0], Output::Halt(_)), "{out:?}");
}

fn pre_votes(out: &[Output]) -> Vec<(Flight, i32)> {
    let sent = out.iter().filter_map(|output| match output {
        Output::Send(flight, to, Request::Vote(it)) if it.is_pre_vote => Some((*flight, to.id.0)),
        _ => None,
    });
    sent.collect()
}

/// Node 1 has fetched from leader 2, which then refuses a connection.
fn with_dead_leader() -> Stage {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    stage.fetched(flight, 1, 2);
    let (flight, _) = fetch(&stage.step(Input::Appended)).unwrap();
    stage.step(Input::ConnectionRefused(flight));
    stage
}

#[test]
fn a_leader_that_refuses_connections_is_replaced_without_the_fetch_timeout() {
    let mut stage = with_dead_leader();
    assert!(stage.raft.leader().is_none() && stage.votes(1, 3, true));
    assert_eq!(pre_votes(&stage.wait()).len(), 2);
    assert_eq!(stage.now_ms, RaftConfig::default().retry_backoff_ms);
}

#[test]
fn any_other_failure_of_a_fetch_keeps_the_leader() {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    stage.fetched(flight, 1, 2);
    let (flight, _) = fetch(&stage.step(Input::Appended)).unwrap();
    stage.step(Input::Failed(flight));
    assert!(fetch(&stage.wait()).is_some() && !stage.votes(1, 3, true));
}

#[test]
fn a_leader_that_was_never_reached_gets_its_fetch_timeout() {
    let mut stage = Stage::new(&[1]);
    let (flight, _) = fetch(&stage.follow(1, 2)).unwrap();
    stage.step(Input::ConnectionRefused(flight));
    while pre_votes(&stage.wait()).is_empty() {}
    assert_eq!(stage.now_ms, RaftConfig::default().fetch_timeout_ms);
}

#[test]
fn a_voter_that_noticed_the_dead_leader_late_is_asked_again_if_its_log_is_shorter() {
    let mut stage = with_dead_leader();
    let (flight, _) = pre_votes(&stage.wait())[1];
    let rejected = Response {
        standing: Standing {
            refusal: None,
            epoch: LeaderEpoch(1),
            leader: Some(node(2)),
        },
        body: Body::Vote { is_granted: false },
    };
    assert_eq!(pre_votes(&stage.step(Input::Response(flight, rejected))), []);
    let out = stage.ask(Request::Vote(Candidacy {
        epoch: LeaderEpoch(1),
        candidate: key(3),
        voter: key(1),
        end: LogPoint::default(),
        is_pre_vote: true,
    }));
    assert!(matches!(pre_votes(&out)[..], [(_, 3)]));
}
