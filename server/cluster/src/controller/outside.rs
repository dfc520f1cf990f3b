//! What this node asks the others of its quorum, by way of the network.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use broker_network::peers::{Address, Lane, PeerError, Peers};
use broker_runtime::metrics::Metrics;
use metadata_zookeeper::Question;
use quorum::raft::{ENSEMBLE, Flight, Input, Node, Raft, Request, Response};
use quorum::{Change, Petition};
use tokio::sync::mpsc;
use wire::Request as WireRequest;

use super::fetch_size::FetchSize;
use super::host::Controller;
use super::messages::{epochs, fetch, fetch_snapshot, vote, voters};
use super::open::QuorumMember;

/// For how long a node that stops waits until the others have heard of it.
const LAST_WORDS: Duration = Duration::from_millis(500);

/// See the module.
pub(super) struct Outside {
    pub(super) peers: Arc<Peers>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) member: QuorumMember,
    pub(super) request_timeout: Duration,
    /// `fast.failover.enable`.
    pub(super) reports_refusals: bool,
    pub(super) log_fetch: Arc<FetchSize>,
    pub(super) snapshot_fetch: Arc<FetchSize>,
    pub(super) controller: Controller,
    pub(super) under_way: Arc<AtomicUsize>,
    /// The way to ZooKeeper, where that coordinates.
    pub(super) ensemble: mpsc::Sender<Question>,
}

impl Outside {
    /// Sends a request; what comes of it is a task of the controller's thread.
    pub(super) fn send(&self, flight: Flight, to: &Node, request: Request) {
        if to.id == ENSEMBLE.id {
            let controller = self.controller.clone();
            let answer = Box::new(move |response| controller.answered(flight, Some(response)));
            // What finds no room is asked again when its time is up.
            return drop(self.ensemble.try_send(Question { request, answer }));
        }
        let me = &self.member.me;
        match request {
            Request::Vote(candidacy) => {
                self.ask(
                    flight,
                    to,
                    vote::request(me, to, &candidacy),
                    vote::answered,
                    None,
                );
            }
            Request::Begin { epoch, leader } => {
                let request = epochs::begin_request(me, to, epoch, &leader);
                self.ask(flight, to, request, epochs::begin_answered, None);
            }
            Request::End {
                epoch,
                leader_id,
                successors,
            } => {
                let request = epochs::end_request(me, epoch, leader_id, &successors);
                self.ask(flight, to, request, epochs::end_answered, None);
            }
            Request::Fetch(asked) => {
                let asker = me.clone();
                let read = move |response| fetch::answered_to(&asker, response);
                let request = fetch::request(me, &asked, self.log_fetch.max_bytes());
                self.ask(flight, to, request, read, Some(&self.log_fetch));
            }
            Request::FetchSnapshot {
                epoch,
                snapshot,
                position,
                ..
            } => {
                let size = &self.snapshot_fetch;
                let request = fetch_snapshot::request(me, epoch, snapshot, position, size.max_bytes());
                self.ask(flight, to, request, fetch_snapshot::answered, Some(size));
            }
        }
    }

    fn ask<R: WireRequest<Response: Send + 'static> + Send + 'static>(
        &self,
        flight: Flight,
        to: &Node,
        request: R,
        read: impl FnOnce(R::Response) -> Option<Response> + Send + 'static,
        size: Option<&Arc<FetchSize>>,
    ) {
        let Some(address) = self.member.address_of(to) else {
            return self.controller.answered(flight, None);
        };
        let (controller, under_way) = (self.controller.clone(), self.under_way.clone());
        let generations = self.member.me.generations.clone();
        let asked_in = generations.id();
        let (size, sent, timeout) = (size.cloned(), Instant::now(), self.request_timeout);
        let reports_refusals = self.reports_refusals;
        under_way.fetch_add(1, Ordering::AcqRel);
        self.exchange(&address, Lane::Quorum, timeout, request, move |answer| {
            under_way.fetch_sub(1, Ordering::AcqRel);
            if let Some(size) = size {
                size.observe(sent.elapsed(), timeout);
            }
            if reports_refusals
                && matches!(&answer, Err(PeerError::Request(it)) if it.is_connection_refused())
            {
                return controller.tell(Input::ConnectionRefused(flight));
            }
            let response = answer.ok().and_then(|(_, response)| read(response));
            generations.pass(asked_in, response, |response| {
                controller.answered(flight, response)
            });
        });
    }

    /// Asks the leader for a change that concerns this node; what comes of it is a task of the controller's thread.
    pub(super) fn petition(&self, petition: Petition) {
        match petition.change.clone() {
            Change::Add(applicant) => {
                let request = voters::add_request(&self.member.me, &applicant);
                self.ask_leader(petition, request, |it| {
                    voters::answered(it.error_code, it.error_message)
                });
            }
            Change::Remove(former) => {
                let request = voters::remove_request(&self.member.me, former);
                self.ask_leader(petition, request, |it| {
                    voters::answered(it.error_code, it.error_message)
                });
            }
            Change::Update(applicant) => {
                let request = voters::update_request(&self.member.me, petition.epoch, &applicant);
                self.ask_leader(petition, request, |it| voters::answered(it.error_code, None));
            }
            Change::Upgrade => {
                let why = "kraft.version can only be upgraded by an administrator".to_owned();
                self.controller.petitioned(petition, Err(why));
            }
        }
    }

    fn ask_leader<R: WireRequest<Response: Send + 'static> + Send + 'static>(
        &self,
        petition: Petition,
        request: R,
        read: impl FnOnce(R::Response) -> Result<(), String> + Send + 'static,
    ) {
        let Some(address) = self.member.address_of(&petition.leader) else {
            let why = "the quorum leader's address is unknown".to_owned();
            return self.controller.petitioned(petition, Err(why));
        };
        let controller = self.controller.clone();
        let timeout = self.request_timeout + Duration::from_millis(voters::TIMEOUT_MS.into());
        self.exchange(&address, Lane::Voters, timeout, request, move |answer| {
            let outcome = match answer {
                Ok((_, response)) => read(response),
                Err(error) => Err(error.to_string()),
            };
            controller.petitioned(petition, outcome);
        });
    }

    /// Sends a request, and counts it and its response. A request that finds no connection does not count.
    fn exchange<R: WireRequest + Send + 'static>(
        &self,
        to: &Address,
        lane: Lane,
        timeout: Duration,
        request: R,
        done: impl FnOnce(Result<(i16, R::Response), PeerError>) + Send + 'static,
    ) {
        let metrics = self.metrics.clone();
        let build = move |version| {
            metrics.raft.requests.record(&request, version);
            request
        };
        let metrics = self.metrics.clone();
        self.peers.ask::<R>(to, lane, timeout, build, move |answer| {
            if let Ok((version, response)) = &answer {
                metrics.raft.responses.record(response, *version);
            }
            done(answer);
        });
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
