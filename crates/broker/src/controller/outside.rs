//! What this node asks the others of its quorum, by way of the network.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use quorum::raft::{Flight, Node, Raft, Request, Response};
use wire::Request as WireRequest;

use super::host::Controller;
use super::messages::{Member, epochs, fetch, fetch_snapshot, vote};
use crate::peers::{Address, Lane, Peers};

/// For how long a node that stops waits until the others have heard of it.
const LAST_WORDS: Duration = Duration::from_millis(500);

/// See the module.
pub(super) struct Outside {
    pub(super) peers: Arc<Peers>,
    pub(super) me: Member,
    /// The name of this node's listener for controllers: others listen under the same.
    pub(super) listener: String,
    pub(super) request_timeout: Duration,
    pub(super) controller: Controller,
    pub(super) under_way: Arc<AtomicUsize>,
}

impl Outside {
    /// Sends a request; what comes of it is a task of the controller's thread.
    pub(super) fn send(&self, flight: Flight, to: &Node, request: Request) {
        let me = self.me.clone();
        let node = to.clone();
        match request {
            Request::Vote(candidacy) => self.ask(
                flight,
                to,
                move |_| vote::request(&me, &node, &candidacy),
                vote::answered,
            ),
            Request::Begin { epoch, leader } => self.ask(
                flight,
                to,
                move |_| epochs::begin_request(&me, &node, epoch, &leader),
                epochs::begin_answered,
            ),
            Request::End {
                epoch,
                leader_id,
                successors,
            } => self.ask(
                flight,
                to,
                move |_| epochs::end_request(&me, epoch, leader_id, &successors),
                epochs::end_answered,
            ),
            Request::Fetch(asked) => {
                let asker = me.clone();
                let read = move |response| fetch::answered_to(&asker, response);
                self.ask(flight, to, move |_| fetch::request(&me, &asked), read)
            }
            Request::FetchSnapshot {
                epoch,
                snapshot,
                position,
                ..
            } => self.ask(
                flight,
                to,
                move |_| fetch_snapshot::request(&me, epoch, snapshot, position),
                fetch_snapshot::answered,
            ),
        }
    }

    fn ask<R: WireRequest<Response: Send + 'static> + Send + 'static>(
        &self,
        flight: Flight,
        to: &Node,
        build: impl FnOnce(i16) -> R + Send + 'static,
        read: impl FnOnce(R::Response) -> Option<Response> + Send + 'static,
    ) {
        let named = to
            .endpoints
            .iter()
            .find(|endpoint| *endpoint.name == *self.listener);
        let Some(endpoint) = named.or_else(|| to.endpoints.first()) else {
            return self.controller.answered(flight, None);
        };
        let address = Address {
            host: endpoint.host.to_string(),
            port: endpoint.port,
        };
        let (controller, under_way) = (self.controller.clone(), self.under_way.clone());
        let (generations, asked_in) = (self.me.generations.clone(), self.me.generations.id());
        under_way.fetch_add(1, Ordering::AcqRel);
        self.peers.ask(
            &address,
            Lane::Quorum,
            self.request_timeout,
            build,
            move |answer| {
                under_way.fetch_sub(1, Ordering::AcqRel);
                let response = answer.ok().and_then(|(_, response)| read(response));
                generations.pass(asked_in, response, |response| {
                    controller.answered(flight, response)
                });
            },
        );
    }

    /// Says where the leader listens that an answer names, where the answer does not.
    pub(super) fn complete(&self, response: &mut Response, raft: &Raft) {
        if let Some(leader) = &mut response.standing.leader
            && leader.endpoints.is_empty()
            && let Some(voter) = raft.voters().latest().get(leader.id)
        {
            leader.endpoints.clone_from(&voter.node.endpoints);
        }
    }

    /// Waits until what was sent last has arrived, or for a moment.
    pub(super) fn flush(&self) {
        let deadline = Instant::now() + LAST_WORDS;
        while self.under_way.load(Ordering::Acquire) > 0 && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}
