//! The thread's part in changes of the voters (KIP-853): those that it is asked for while it leads, and those that it asks
//! its leader for.

use broker_runtime::log_limit::LogLimit;
use quorum::raft::VoterNode;
use quorum::{Change, Petition, Unchanged};
use quorum_controller::Broken;
use tokio::sync::oneshot;

use super::{Answer, Controller, Held, Reply, Running, Task, Until};
use crate::controller::clock::quorum_ms;

/// When a change is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ack {
    /// When it counts here: for a node of Apache Kafka that joins, which fetches nothing while it waits.
    Appended,
    /// When it is there to stay.
    Committed,
}

/// What a change comes to.
pub(crate) type Changed = Reply<Result<(), Unchanged>>;

impl Controller {
    /// Changes who votes, if this node leads. The sender of the answer is dropped when this node stops.
    pub fn change_voters(&self, change: Change, ack: Ack) -> oneshot::Receiver<Changed> {
        let (sender, receiver) = oneshot::channel();
        let _ = self.tasks.send(Task::Change(change, ack, sender));
        receiver
    }

    /// Whether it would.
    pub fn check_change(&self, change: Change) -> oneshot::Receiver<Result<(), Unchanged>> {
        self.look(move |node| node.member().check_change(&change, quorum_ms()))
    }

    /// What the leader has answered to a petition of this node; why not, for people.
    pub(in crate::controller) fn petitioned(&self, petition: Petition, outcome: Result<(), String>) {
        let _ = self.tasks.send(Task::Petitioned(petition, outcome));
    }
}

impl Running {
    pub(super) fn change_voters(
        &mut self,
        change: &Change,
        ack: Ack,
        asker: oneshot::Sender<Changed>,
    ) -> Result<(), Broken> {
        let changed = super::measured::call(&mut self.node, &self.metrics, |node| {
            node.change_voters(quorum_ms(), change)
        });
        // The level of `kraft.version` is shown before anybody hears that it was raised.
        self.tell_standing();
        let at = match changed {
            Ok(Ok(at)) if ack == Ack::Committed => at,
            Ok(outcome) => {
                let _ = asker.send(Ok(outcome.map(drop)));
                return Ok(());
            }
            Err(why) => return self.refused(why, Some(answer(asker))),
        };
        self.held.push_back(Held {
            at,
            until: Until::ActedOn,
            answer: answer(asker),
        });
        Ok(())
    }

    /// Says who votes where that is news, and asks the leader for what this node wants for itself.
    pub(super) fn look_after_seat(&mut self) {
        let voters = self.node.raft().voters().latest();
        if *voters != self.voters {
            let all: Vec<String> = voters.0.iter().map(described).collect();
            tracing::info!("quorum voters changed to {}", all.join(", "));
            self.voters.clone_from(voters);
        }
        if let Some(petition) = self.seat.due(self.node.member(), quorum_ms()) {
            self.outside.petition(petition);
        }
    }

    pub(super) fn petitioned(&mut self, petition: &Petition, outcome: Result<(), String>) {
        static PUT_OFF: LogLimit = LogLimit::new();
        let Err(why) = outcome else {
            return self.seat.granted(petition, quorum_ms());
        };
        self.seat.refused(quorum_ms());
        if matches!(petition.change, Change::Update(_)) {
            // A leader of an older version refuses for ever, and nothing is the worse for it.
            tracing::debug!("UpdateRaftVoter request failed: {why}");
        } else if let Some(left_out) = PUT_OFF.permit() {
            tracing::info!(
                left_out,
                "cannot add this controller as a voter yet: {why}; retrying"
            );
        }
    }
}

fn answer(asker: oneshot::Sender<Changed>) -> Answer {
    Box::new(move |outcome: Reply<()>| {
        // Who asked may have stopped waiting.
        let _ = asker.send(outcome.map(Ok));
    })
}

fn described(voter: &VoterNode) -> String {
    let (id, directory) = (voter.key.id, voter.key.directory_id);
    match voter.node.endpoints.first() {
        Some(endpoint) => format!("{id}@{}:{}:{directory}", endpoint.host, endpoint.port),
        None => format!("{id}:{directory}"),
    }
}
