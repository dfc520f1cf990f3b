//! A node that follows: it fetches, appends, syncs, and fetches on; where the logs part it cuts its own.

use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset};
use wire::records::batches;

use super::ensemble::RESTORED;
use super::{
    Body, ENSEMBLE, Fetch, Flight, LogPoint, Node, Output, Raft, Refusal, Request, Response, Role, Scene,
    VoterNode,
};

/// What a follower remembers of its leader.
#[derive(Clone, Debug)]
pub(super) struct Following {
    /// When the leader last answered; or when this node began to follow.
    pub(super) silent_since: i64,
    /// When it first did.
    pub(super) heard_since: Option<i64>,
    /// The watermark it told of last, once it knows it.
    pub(super) told: Option<Offset>,
    /// The snapshot that is fetched, and how much of it is there.
    snapshot: Option<(LogPoint, u64)>,
}

impl Following {
    pub(super) fn new(now_ms: i64) -> Following {
        Following {
            silent_since: now_ms,
            heard_since: None,
            told: None,
            snapshot: None,
        }
    }
}

impl Raft {
    /// Asks whoever may know for the leader, one after the other.
    pub(super) fn look_for_leader(&mut self, scene: &mut Scene<'_>) {
        if !self.sent.is_empty() || !self.is_settled(scene) {
            return;
        }
        let voters = self.voters.latest().0.iter().map(|voter| &voter.node);
        let others: Vec<&Node> = voters
            .chain(&self.appointee)
            .chain(&self.rumoured)
            .chain(&self.bootstrap)
            .filter(|node| node.id != self.key.id && node.id != ENSEMBLE.id)
            .collect();
        let Some(node) = others
            .get(self.asked_last % others.len().max(1))
            .map(|node| (*node).clone())
        else {
            return;
        };
        if self.may_ask(node.id) {
            self.asked_last = self.asked_last.wrapping_add(1);
            let request = self.fetch(scene, 0);
            self.send(scene, node, request);
        }
    }

    /// Whether the end of the log is what it will be, and on stable storage: the offset of a fetch is a promise.
    fn is_settled(&self, scene: &Scene<'_>) -> bool {
        !self.is_writing && scene.log.end().offset <= self.durable_end
    }

    fn fetch(&self, scene: &Scene<'_>, max_wait_ms: i64) -> Request {
        Request::Fetch(Fetch {
            epoch: self.remembered.epoch,
            replica: self.key,
            end: scene.log.end(),
            high_watermark: self.high_watermark,
            max_wait_ms,
        })
    }

    pub(super) fn drive_follower(&mut self, scene: &mut Scene<'_>) -> bool {
        let (Role::Follower(following), Some(leader)) = (&self.role, self.leader.clone()) else {
            return false;
        };
        if following.silent_since + self.config.fetch_timeout_ms <= scene.now_ms {
            // It may still lead: the next epoch begins only when a majority has not heard it either.
            self.leader = None;
            self.role = Role::Unattached { until: scene.now_ms };
            return true;
        }
        self.fetch_on(scene, leader);
        false
    }

    /// A leader that refuses connections is dead, and its fetch timeout is not awaited. If that is wrong, the voters that still
    /// reach it reject the pre-vote.
    pub(super) fn connection_refused(&mut self, scene: &mut Scene<'_>, flight: Flight) {
        let to = self.sent.get(&flight).map(|sent| sent.to);
        self.failed(scene, flight);
        let (Role::Follower(following), Some(leader)) = (&self.role, self.leader.as_ref().map(|it| it.id))
        else {
            return;
        };
        if to != Some(leader) || self.is_of_ensemble() {
            return;
        }
        let timeout_at = following.silent_since + self.config.fetch_timeout_ms;
        let until = match following.heard_since {
            Some(_) => timeout_at.min(scene.now_ms + self.succession_delay_ms(leader)),
            // Its address may be wrong for this node.
            None => timeout_at,
        };
        self.refused_in = Some(self.remembered.epoch);
        self.leader = None;
        self.role = Role::Unattached { until };
    }

    /// All voters notice a dead leader within one retry backoff. They stand one after another, so that the vote is not split.
    fn succession_delay_ms(&self, dead: BrokerId) -> i64 {
        let is_before = |voter: &&VoterNode| voter.key.id != dead && voter.key.id < self.key.id;
        let rank = self.voters.latest().0.iter().filter(is_before).count();
        self.config.retry_backoff_ms + i64::try_from(rank).unwrap_or(0) * self.config.election_timeout_ms / 10
    }

    /// Asks for what comes next, of the log or of a snapshot, once what came before is on the disk.
    pub(super) fn fetch_on(&mut self, scene: &mut Scene<'_>, source: Node) {
        let (Role::Follower(following) | Role::Appointed(following)) = &self.role else {
            return;
        };
        if !self.is_settled(scene) || !self.may_ask(source.id) {
            return;
        }
        let request = match following.snapshot {
            Some((snapshot, position)) => Request::FetchSnapshot {
                epoch: self.remembered.epoch,
                replica: self.key,
                snapshot,
                position,
            },
            None => self.fetch(scene, self.config.fetch_max_wait_ms),
        };
        self.send(scene, source, request);
    }

    /// The leader has answered.
    pub(super) fn fetched(&mut self, scene: &mut Scene<'_>, from: BrokerId, response: Response) {
        let is_leader = self.leader.as_ref().is_some_and(|leader| leader.id == from);
        let deposed_for_ms = self.patience_ms() + self.config.fetch_max_wait_ms;
        let Role::Follower(following) = &mut self.role else {
            return;
        };
        if !is_leader {
            return;
        }
        match response.standing.refusal {
            None => {}
            // It has resigned, or was started anew.
            Some(Refusal::NotLeader) => return self.leave(scene),
            Some(_) => {
                following.snapshot = None;
                return;
            }
        }
        following.silent_since = scene.now_ms;
        let heard_since = *following.heard_since.get_or_insert(scene.now_ms);
        self.is_wary &= scene.now_ms - heard_since <= deposed_for_ms;
        self.take_fetched(scene, from, response.body);
    }

    pub(super) fn take_fetched(&mut self, scene: &mut Scene<'_>, from: BrokerId, body: Body) {
        let (Role::Follower(following) | Role::Appointed(following)) = &mut self.role else {
            return;
        };
        match body {
            // A deposed leader has rewritten its file before sending it (KAFKA-18723).
            Body::Records { records, .. } if has_epoch_after(&records, self.remembered.epoch) => {
                self.later(scene, from);
            }
            Body::Records {
                high_watermark,
                records,
            } => {
                following.told = (high_watermark >= Offset::ZERO && !self.is_wary).then_some(high_watermark);
                let end = scene.log.end().offset;
                if !records.is_empty() {
                    self.is_writing = true;
                    scene.out.push(Output::Append(records));
                }
                // What has just come may be committed too; the next answer says so.
                self.committed(scene, high_watermark.min(end));
            }
            Body::Diverging(theirs) => self.cut(scene, theirs),
            Body::Snapshot(id) => following.snapshot = Some((id, 0)),
            Body::SnapshotPart {
                size,
                position,
                bytes,
            } => {
                let Some((id, expected)) = &mut following.snapshot else {
                    return;
                };
                // Nothing, or something else than was asked for, would be asked for without end.
                if *expected != position || (bytes.is_empty() && position < size) {
                    following.snapshot = None;
                    return self.later(scene, from);
                }
                *expected += bytes.len() as u64;
                let (id, is_last) = (*id, *expected >= size);
                if is_last {
                    following.snapshot = None;
                    self.is_writing = true;
                }
                scene.out.push(Output::WriteSnapshot {
                    id,
                    position,
                    bytes,
                    is_last,
                });
            }
            Body::Nothing | Body::Vote { .. } => {}
        }
    }

    /// Cuts what the leader does not have.
    fn cut(&mut self, scene: &mut Scene<'_>, theirs: LogPoint) {
        let ours = scene.log.end_of_epoch(theirs.epoch);
        let end = match ours.epoch == theirs.epoch {
            true => ours.offset.min(theirs.offset),
            false => ours.offset,
        };
        let committed = self.high_watermark.max(self.vouched);
        if end < committed {
            let advice = if self.is_of_ensemble() { RESTORED } else { "" };
            scene.out.push(Output::Halt(format!(
                "the quorum leader is missing committed metadata records: its epoch {} ends at offset {}, \
                 but this node has committed up to offset {committed}{advice}",
                theirs.epoch, theirs.offset
            )));
            return;
        }
        self.is_writing = true;
        self.voters.cut(end);
        self.durable_end = self.durable_end.min(end);
        scene.out.push(Output::Truncate(end));
    }
}

fn has_epoch_after(records: &Bytes, epoch: LeaderEpoch) -> bool {
    let mut all = batches(records).map_while(Result::ok);
    all.any(|batch| batch.header().leader_epoch > epoch)
}
