//! The fence around a recovered quorum (`docs/design/quorum.md`).
//!
//! Every request of the quorum names its cluster, and one of another cluster is refused before it can change anything: by
//! every version, and by Apache Kafka. So the nodes of a recovered quorum name their generation there too. Who hears of a later
//! one than its own notes that on its disk and halts; only a node that has no metadata yet, and no vote, takes it over.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::{Address, Lane, Peers};
use broker_runtime::halt::Halt;
use broker_runtime::log_limit::LogLimit;
use parking_lot::Mutex;
use quorum::{Generation, Marks};
use quorum_controller::QuorumController;
use storage::Disk;
use tokio::sync::Notify;
use wire::Str;
use wire::messages::fetch::FetchRequest;

use super::host::Controller;
use super::messages::Member;

/// Between the id of the cluster and the generation.
pub(super) const BETWEEN: char = '#';
/// How often the places of the lost voters are told: sooner than those would have elected one of them.
const KNOCK_EVERY: Duration = Duration::from_secs(1);

/// The generation of this node, and what it has heard of others.
#[derive(Debug, Default)]
pub struct Generations {
    state: Mutex<State>,
    news: Notify,
}

#[derive(Debug, Default)]
struct State {
    own: Option<Generation>,
    /// While there is one, this node speaks with nobody.
    later: Option<Generation>,
}

impl State {
    fn is_open_to(&self, id: Option<model::Uuid>) -> bool {
        self.later.is_none() && self.own.as_ref().map(|own| own.id) == id
    }
}

impl Generations {
    pub(super) fn new(own: Option<Generation>) -> Arc<Generations> {
        Arc::new(Generations {
            state: Mutex::new(State { own, later: None }),
            news: Notify::new(),
        })
    }

    /// That of this node; `None` in a cluster that was never recovered.
    pub fn own(&self) -> Option<Generation> {
        self.state.lock().own.clone()
    }

    /// The cluster as this node names it to the others of its quorum.
    pub(super) fn name(&self, cluster_id: &str) -> Str {
        match &self.state.lock().own {
            Some(own) => format!("{cluster_id}{BETWEEN}{own}").into(),
            None => cluster_id.into(),
        }
    }

    /// Whether a request is of this node's generation; `None` where it names another cluster altogether.
    pub(super) fn admits(&self, cluster_id: &str, named: &str) -> Option<bool> {
        let theirs: Option<Generation> = match named.strip_prefix(cluster_id)? {
            "" => None,
            rest => Some(rest.strip_prefix(BETWEEN)?.parse().ok()?),
        };
        if self
            .state
            .lock()
            .is_open_to(theirs.as_ref().map(|theirs| theirs.id))
        {
            return Some(true);
        }
        self.hear(theirs);
        Some(false)
    }

    /// Another node has refused this one, and says of which generation it is.
    pub(super) fn told(&self, generation: &str) {
        if let Ok(theirs) = generation.parse() {
            self.hear(Some(theirs));
        }
    }

    fn hear(&self, theirs: Option<Generation>) {
        static OTHERS: LogLimit = LogLimit::new();
        let mut state = self.state.lock();
        if state.later.is_some() || theirs == state.own {
            return;
        }
        match theirs {
            Some(theirs) if theirs.supersedes(state.own.as_ref()) => {
                state.later = Some(theirs);
                self.news.notify_one();
            }
            _ => {
                drop(state);
                if let Some(left_out) = OTHERS.permit() {
                    tracing::warn!(
                        left_out,
                        "rejected a node from before the quorum recovery; a new node joins automatically, an existing \
                         one with `gracchus quorum recover --join` (docs/operations/lost-majority.md)"
                    );
                }
            }
        }
    }

    /// What a request is sent under.
    pub(super) fn id(&self) -> Option<model::Uuid> {
        self.state.lock().own.as_ref().map(|own| own.id)
    }

    /// Hands an answer on, or none where the generation that has asked is over. Nothing is heard meanwhile: what is handed on
    /// is in the log before anybody looks whether that is empty.
    pub(super) fn pass<T>(
        &self,
        asked_in: Option<model::Uuid>,
        answer: Option<T>,
        to: impl FnOnce(Option<T>),
    ) {
        let state = self.state.lock();
        to(answer.filter(|_| state.is_open_to(asked_in)));
    }
}

/// What a node is told that has a metadata log from before a recovery.
pub(super) fn superseded(by: &Generation) -> String {
    format!(
        "the quorum was recovered without this node (recovery {}, on node {}), so its metadata log is obsolete; \
         to rejoin and keep its partitions, run `gracchus quorum recover --config FILE --join {by}`",
        by.number, by.voter.id
    )
}

/// What acts on a later generation.
pub(super) struct Fence {
    pub(super) me: Member,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) log_dir: PathBuf,
    pub(super) halt: Arc<Halt>,
}

impl Fence {
    /// Listens, and tells the lost voters, for as long as the node speaks to others.
    pub(super) fn start(self, controller: Controller, peers: &Arc<Peers>, lost_voters: Vec<(String, u16)>) {
        for (host, port) in lost_voters {
            peers.run(knock(
                self.me.clone(),
                Arc::downgrade(peers),
                Address { host, port },
            ));
        }
        let fence = Arc::new(self);
        peers.run(async move {
            loop {
                fence.me.generations.news.notified().await;
                let fence = fence.clone();
                // On the thread that writes the log.
                drop(controller.look(move |quorum| fence.settle(quorum)));
            }
        });
    }

    fn settle(&self, quorum: &QuorumController) {
        let state = &self.me.generations.state;
        let Some(later) = state.lock().later.clone() else {
            return;
        };
        let is_new = quorum.log_end().0 == 0 && !quorum.raft().voters().latest().has(self.me.key);
        if !is_new {
            if let Err(error) = Marks::supersede(&*self.disk, &self.log_dir, &later) {
                tracing::error!("{error}");
            }
            return self.halt.call(superseded(&later));
        }
        if let Err(error) = Marks::adopt(&*self.disk, &self.log_dir, &later) {
            return self.halt.call(error.to_string());
        }
        tracing::info!("the cluster's quorum was recovered; this new node joins {later}");
        *state.lock() = State {
            own: Some(later),
            later: None,
        };
    }
}

/// Lost voters that come back together need nobody else, and may never ask a node that would tell them. A fetch of nothing
/// does no more than name the generation.
async fn knock(me: Member, peers: std::sync::Weak<Peers>, at: Address) {
    loop {
        let request = FetchRequest {
            cluster_id: Some(me.generations.name(&me.cluster_id)),
            ..FetchRequest::default()
        };
        let answered = match peers.upgrade() {
            Some(peers) => peers.answer(&at, Lane::Control, 4 * KNOCK_EVERY, |_| request),
            None => return,
        };
        drop(answered.await);
        tokio::time::sleep(KNOCK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use model::Uuid;

    use super::*;

    fn generation(number: u8, id: u8) -> Generation {
        let (id, directory) = (Uuid([id; 16]), Uuid([7; 16]));
        format!("{number}/{id}/3/40/1/{directory}/CONTROLLER/::1/9093")
            .parse()
            .unwrap()
    }

    fn name(generation: Option<Generation>) -> Str {
        Generations::new(generation).name("c")
    }

    #[test]
    fn only_the_own_generation_is_heard_and_nobody_once_there_is_a_later_one() {
        let own = Some(generation(1, 1));
        let node = Generations::new(own.clone());
        assert_eq!(&*name(None), "c");
        assert_eq!(node.admits("c", &name(own.clone())), Some(true));
        assert_eq!(node.admits("c", "c"), Some(false));
        assert_eq!(node.admits("c", &name(Some(generation(1, 2)))), Some(false));
        assert_eq!((node.admits("c", "cd"), node.admits("c", "c#x")), (None, None));
        node.pass(node.id(), Some(1), |answer| assert_eq!(answer, Some(1)));
        node.pass(None, Some(1), |answer| assert_eq!(answer, None));

        node.told(&generation(2, 3).to_string());
        assert_eq!(node.admits("c", &name(own)), Some(false));
        node.pass(node.id(), Some(1), |answer| assert_eq!(answer, None));
    }
}
