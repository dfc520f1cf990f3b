//! What runs a topology against a cluster.
//!
//! An instance has one thread that starts and ends the others and carries their heartbeats ([`control`]), one for the
//! global stores, and its stream threads ([`worker`]). Each has a runtime and connections of its own, so none needs a
//! runtime of the application's, and a slow processor holds up nothing but its own thread.

mod classic;
mod commit;
mod control;
mod group;
mod local;
mod marks;
mod query;
#[cfg(test)]
mod released;
mod restorer;
mod running;
mod status;
mod streams_group;
mod tasks;
mod topics;
mod worker;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::thread::JoinHandle;
use std::time::Duration;

use client::Client;
use local::Local;
pub use local::Role;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
pub use query::{KeyLocation, Scope};
pub use status::State;
use status::{Command, Status};

use crate::assignment::partitions::Counts;
use crate::assignment::protocol::Host;
use crate::config::StreamsConfig;
use crate::error::{Result, StreamsError};
use crate::processor::TaskId;
use crate::topology::{Plan, Topology};

/// A running instance of an application: Java's `KafkaStreams`. All methods take `&self` and need no async
/// runtime; share it in an `Arc`.
///
/// ```no_run
/// # use gracchus_streams::{Streams, StreamsConfig, Topology};
/// # let topology = Topology::new();
/// let config = StreamsConfig::new("wordcount", "localhost:9092").with("processing.guarantee", "exactly_once_v2")?;
/// Streams::run(&topology, config)?;
/// # Ok::<(), gracchus_streams::StreamsError>(())
/// ```
///
/// Each commit reports to the recorder of the `metrics` crate, with the labels `application` and `thread` and
/// the prefix `gracchus_streams_`: `processed_records_total`, `dropped_records_total`, `commit_seconds`,
/// `running_tasks` and `lag_records`. There are also `rollbacks_total` and `restored_records_total`.
///
/// Dropping it without [`Streams::close`] behaves like a crash: nothing further is committed, and the other
/// instances may not notice until `session.timeout.ms` expires.
pub struct Streams {
    shared: Arc<Shared>,
    control: Option<JoinHandle<()>>,
}

/// What the threads of an instance and its queries have in common.
struct Shared {
    plan: Arc<Plan>,
    config: StreamsConfig,
    process_id: String,
    status: Status,
    /// Gone when the instance has ended, so that another can have the folder.
    local: Mutex<Option<Local>>,
    counts: Mutex<Counts>,
    hosts: Mutex<Vec<Host>>,
    /// How often the partitions of the source topics were seen to change.
    topic_changes: AtomicU64,
}

impl Shared {
    fn local(&self) -> Result<MappedMutexGuard<'_, Local>> {
        let ended = |_| StreamsError::Unavailable("the instance has stopped".to_owned());
        MutexGuard::try_map(self.local.lock(), Option::as_mut).map_err(ended)
    }

    /// For one runtime: a connection is served by the one that made it.
    fn client(&self) -> Result<Client> {
        Ok(Client::new(self.config.client.clone())?)
    }
}

fn has_ended(state: State) -> bool {
    matches!(state, State::Closed | State::Failed)
}

fn runs_or_has_ended(state: State) -> bool {
    state == State::Running || has_ended(state)
}

impl Streams {
    /// Validates the topology and configuration, opens `state.dir` and starts the threads. Does not wait for
    /// the cluster.
    ///
    /// Unreachable brokers are retried indefinitely. Any other error or panic in any thread shuts the
    /// instance down.
    pub fn start(topology: &Topology, config: StreamsConfig) -> Result<Streams> {
        config.check()?;
        let plan = Arc::new(Plan::new(topology, &config.application_id)?);
        let client = Client::new(config.client.clone())?;
        let local = Local::open(&plan, &config)?;
        let shared = Arc::new(Shared {
            plan,
            config,
            process_id: local.process_id.to_string(),
            status: Status::new(),
            local: Mutex::new(Some(local)),
            counts: Mutex::default(),
            hosts: Mutex::default(),
            topic_changes: AtomicU64::new(0),
        });
        let control = Some(control::start(&shared, client)?);
        Ok(Streams { shared, control })
    }

    /// Runs an application until Ctrl-C, SIGTERM or a failure, then closes it. Blocks the calling thread. A
    /// second signal stops it without waiting for the commit.
    pub fn run(topology: &Topology, config: StreamsConfig) -> Result {
        let streams = Streams::start(topology, config)?;
        let listener = control::close_on_signals(&streams.shared)?;
        streams.shared.status.block(has_ended, Duration::MAX);
        let _ = listener.join();
        streams.close()
    }

    /// Returns the current state.
    pub fn state(&self) -> State {
        self.shared.status.state()
    }

    /// Returns the tasks currently assigned to this instance.
    pub fn tasks(&self) -> Vec<(TaskId, Role)> {
        let of =
            |local: MappedMutexGuard<'_, Local>| local.in_use().map(|(id, role, _)| (id, role)).collect();
        self.shared.local().map(of).unwrap_or_default()
    }

    /// Blocks until the state is [`State::Running`]. Fails with the error that stopped the instance, or with
    /// [`StreamsError::Unavailable`] on timeout.
    pub fn wait_until_running(&self, timeout: Duration) -> Result {
        let status = &self.shared.status;
        status.unless_running(status.block(runs_or_has_ended, timeout))
    }

    /// The async form of [`Streams::wait_until_running`], without a timeout.
    pub async fn running(&self) -> Result {
        let status = &self.shared.status;
        status.unless_running(status.reached(runs_or_has_ended).await)
    }

    /// Completes when the instance has failed or been closed.
    pub async fn ended(&self) {
        self.shared.status.reached(has_ended).await;
    }

    /// Commits, leaves the group and releases `state.dir`. Blocks, waiting at most `default.api.timeout.ms`
    /// for the cluster. If the instance has failed, the first call returns that error.
    pub fn close(&self) -> Result {
        self.shared.status.command(Command::Close);
        self.shared.status.block(has_ended, Duration::MAX);
        self.shared.status.take_outcome()
    }

    /// The async form of [`Streams::close`]. Dropping the future does not cancel the shutdown.
    pub async fn close_async(&self) -> Result {
        self.shared.status.command(Command::Close);
        self.ended().await;
        self.shared.status.take_outcome()
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        self.shared.status.command(Command::Halt);
        if let Some(control) = self.control.take() {
            let _ = control.join();
        }
    }
}

impl fmt::Debug for Streams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Streams({}, {:?})",
            self.shared.config.application_id,
            self.state()
        )
    }
}
