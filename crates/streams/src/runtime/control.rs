//! The thread that starts and ends the others. Memberships run on its runtime, so it does nothing that takes long.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::restorer::{Changelog, Restorer};
use super::status::Command;
use super::{Shared, topics, worker};
use crate::assignment::partitions;
use crate::error::{Result, StreamsError};
use crate::state::{SharedStore, StoreId};

/// The shortest pause between two rounds of upkeep.
const PAUSE: Duration = Duration::from_millis(100);

/// Makes an error of a panic.
pub(super) fn caught(work: impl FnOnce() -> Result) -> Result {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let words = panic.downcast_ref::<String>().map(String::as_str);
        let words = words
            .or(panic.downcast_ref::<&str>().copied())
            .unwrap_or("no message");
        Err(StreamsError::Thread(format!("thread panicked: {words}")))
    })
}

/// A thread with a runtime. What it fails with ends the instance; `then` is called in any case.
fn spawn(
    shared: &Arc<Shared>,
    name: &str,
    work: impl FnOnce(&Arc<Shared>, &Runtime) -> Result + Send + 'static,
    then: impl FnOnce(&Shared) + Send + 'static,
) -> Result<JoinHandle<()>> {
    let refused = |error| StreamsError::Thread(format!("cannot start a thread: {error}"));
    let shared = shared.clone();
    let spawned = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(refused);
        let outcome = runtime.and_then(|runtime| {
            let outcome = caught(|| work(&shared, &runtime));
            // A look-up of a host's name is not waited for.
            runtime.shutdown_background();
            outcome
        });
        if let Err(error) = outcome {
            shared.status.fail(error);
        }
        then(&shared);
    });
    spawned.map_err(refused)
}

pub(super) fn start(shared: &Arc<Shared>, client: Client) -> Result<JoinHandle<()>> {
    let work = |shared: &Arc<Shared>, runtime: &Runtime| {
        // Each of the other threads has a sender until it ends.
        let (alive, mut all) = mpsc::channel::<()>(1);
        let outcome = caught(|| runtime.block_on(until(shared, Command::Close, lead(shared, client, alive))));
        if let Err(error) = outcome {
            shared.status.fail(error);
        }
        runtime.block_on(async {
            if timeout(shared.config.client.default_api_timeout, all.recv())
                .await
                .is_err()
            {
                tracing::warn!(
                    "shutdown timed out (default.api.timeout.ms); uncommitted records will be reprocessed"
                );
                shared.status.command(Command::Halt);
                all.recv().await;
            }
        });
        Ok(())
    };
    spawn(shared, "streams-control", work, |shared| {
        drop(shared.local.lock().take());
        shared.status.end();
    })
}

/// Does some work, and drops it at a command.
pub(super) async fn until(shared: &Shared, command: Command, work: impl Future<Output = Result>) -> Result {
    tokio::select! {
        biased;
        () = shared.status.told(command) => Ok(()),
        outcome = work => outcome,
    }
}

async fn lead(shared: &Arc<Shared>, client: Client, alive: mpsc::Sender<()>) -> Result {
    let Shared { plan, config, .. } = &**shared;
    let counts = topics::patiently(&client, || topics::settle(&client, plan, config)).await?;
    *shared.counts.lock() = counts;
    topics::patiently(&client, || topics::check_policies(&client, plan, config)).await?;
    if plan.global_stores().next().is_some() {
        let ((restored, is_restored), alive) = (oneshot::channel(), alive.clone());
        let work = |shared: &Arc<Shared>, runtime: &Runtime| {
            runtime.block_on(until(shared, Command::Close, follow_globals(shared, restored)))
        };
        spawn(shared, "streams-global", work, |_| drop(alive))?;
        if is_restored.await.is_err() {
            return Ok(());
        }
    }
    let threads = if plan.subtopologies.is_empty() {
        0
    } else {
        config.threads
    };
    shared.status.begin(threads);
    for index in 0..threads {
        let (control, alive) = ((Handle::current(), client.clone()), alive.clone());
        let work =
            move |shared: &Arc<Shared>, runtime: &Runtime| worker::run(shared, index, runtime, control);
        spawn(shared, &format!("streams-{}", index + 1), work, |_| drop(alive))?;
    }
    tokio::try_join!(clean_up(shared), persist(shared), watch_sources(shared, &client)).map(drop)
}

async fn clean_up(shared: &Arc<Shared>) -> Result {
    loop {
        sleep(PAUSE.max(shared.config.state_cleanup_delay / 4)).await;
        let shared = shared.clone();
        let cleaning =
            tokio::task::spawn_blocking(move || caught(|| shared.local()?.clean_up(&shared.config)));
        cleaning.await.unwrap_or(Ok(()))?;
    }
}

/// A checkpoint must not grow old on the disk: the changelog forgets tombstones, which a restoration would miss then.
async fn persist(shared: &Arc<Shared>) -> Result {
    const EVERY: Duration = Duration::from_secs(30);
    loop {
        sleep(EVERY).await;
        let stores = shared.local()?.stores();
        let persisting = move || caught(|| stores.iter().try_for_each(|store| store.write().persist()));
        tokio::task::spawn_blocking(persisting).await.unwrap_or(Ok(()))?;
    }
}

/// Notes when a source topic has got more partitions, or is gone: a classic group does not see that by itself.
async fn watch_sources(shared: &Shared, client: &Client) -> Result {
    let sources: Vec<Arc<str>> = partitions::sources(&shared.plan).cloned().collect();
    let mut known = shared.counts.lock().clone();
    known.retain(|topic, _| sources.contains(topic));
    loop {
        sleep(PAUSE.max(shared.config.client.metadata_max_age)).await;
        let found = topics::patiently(client, || topics::look_up(client, &sources)).await?;
        if found.counts != known {
            known = found.counts;
            shared.topic_changes.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Restores the global stores, says so, and keeps them up to date.
async fn follow_globals(shared: &Shared, restored: oneshot::Sender<()>) -> Result {
    let (client, stores) = (shared.client()?, shared.local()?.globals.clone());
    let mut restorer = Restorer::new(client.clone(), &shared.config)?;
    let (mut restored, mut astray) = (Some(restored), Vec::from_iter(stores.keys().copied()));
    loop {
        astray.dedup();
        for id in astray {
            follow_global(&client, &mut restorer, id, &stores[&id]).await?;
        }
        if let Some(restored) = restored.take_if(|_| stores.keys().all(|id| restorer.has_restored(*id))) {
            let _ = restored.send(());
        }
        let wait = if restored.is_some() { PAUSE } else { 10 * PAUSE };
        astray = restorer.advance(wait).await?.astray;
    }
}

async fn follow_global(
    client: &Client,
    restorer: &mut Restorer<StoreId>,
    id: StoreId,
    store: &SharedStore,
) -> Result {
    let topic = store.topic();
    let changelog = topics::patiently(client, || async {
        let seen_at = worker::wall_clock();
        let found = topics::require(client, std::slice::from_ref(topic)).await?;
        let all = (0..found.counts[topic]).map(|index| TopicPartition::new(topic.clone(), index));
        let all: Vec<TopicPartition> = all.collect();
        // Somebody else's open transaction is not waited for.
        let stable = IsolationLevel::ReadCommitted;
        let starts = topics::offsets(client, &all, OffsetSpec::Earliest, stable).await?;
        let ends = topics::offsets(client, &all, OffsetSpec::Latest, stable).await?;
        let extents = all.iter().map(|it| (it.clone(), starts[it]..ends[it]));
        let extents = extents.collect();
        let retentions = topics::delete_retentions(client, std::slice::from_ref(topic)).await?;
        Ok(Changelog {
            id: found.ids[topic],
            extents,
            seen_at,
            delete_retention_ms: retentions.get(&**topic).copied(),
        })
    })
    .await?;
    restorer.follow(id, store, &changelog)
}

/// A thread that closes the instance at the first signal, halts it at the second, and ends with it.
pub(super) fn close_on_signals(shared: &Arc<Shared>) -> Result<JoinHandle<()>> {
    let work = |shared: &Arc<Shared>, runtime: &Runtime| {
        runtime.block_on(async {
            for command in [Command::Close, Command::Halt] {
                tokio::select! {
                    _ = shared.status.reached(super::has_ended) => break,
                    heard = signal() => {
                        heard.map_err(|error| StreamsError::Thread(format!("signal handler failed: {error}")))?;
                        shared.status.command(command);
                    }
                }
            }
            Ok(())
        })
    };
    spawn(shared, "streams-signals", work, |_| {})
}

#[cfg(unix)]
async fn signal() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        heard = tokio::signal::ctrl_c() => heard,
        _ = terminate.recv() => Ok(()),
    }
}

#[cfg(not(unix))]
async fn signal() -> std::io::Result<()> {
    tokio::signal::ctrl_c().await
}
