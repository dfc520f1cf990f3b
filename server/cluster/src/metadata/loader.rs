//! The thread that has this node act on what is committed, in the order in which clients may notice.
//!
//! The replicas come first: once Metadata names a leader here, a Produce to it succeeds (case 10). Then the cache, then
//! the coordinators, whose partitions the replicas lead by now; last those are answered who asked for the change. Opening
//! ten thousand logs takes its time: nobody waits for it who has to be heard in time.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use broker_runtime::clock::now_ms;
use broker_runtime::halt::Halt;
use metadata::{Delta, Image};
use model::Uuid;
use parking_lot::Mutex;
use quorum_controller::Committed;
use tokio::sync::oneshot;

use super::Answer;
use super::cache::MetadataCache;
use super::change_log::log_changes;

/// How often those act once more who could not before.
const AGAIN: Duration = Duration::from_secs(1);

/// Acts on what changed. Must not fail: what cannot be done is the business of who listens.
pub(crate) type Listener = Box<dyn FnMut(&Arc<Image>, &Delta) + Send>;

/// Acts on an image as a whole.
type Beginning = Box<dyn FnMut(&Arc<Image>) + Send>;

/// Finds partitions, by topic and index.
type Finder = Box<dyn FnMut() -> Vec<(Uuid, i32)> + Send>;

/// Who acts on a new image.
pub struct Listeners {
    /// Has all of them become what the first image says as a whole.
    pub begin: Beginning,
    /// The replicas of this node.
    pub replicas: Listener,
    /// Partitions that the replicas could not serve, and may be able to now.
    pub unhosted: Finder,
    /// The coordinators of this node.
    pub coordinators: Listener,
}

enum Task {
    Load(Option<Box<Committed>>, Vec<Answer>),
    Watch(Listener),
    Install(Box<Listeners>, oneshot::Sender<()>),
    Stop,
}

/// The way to the loader's thread.
#[derive(Clone)]
pub struct Loader {
    tasks: Sender<Task>,
    cache: Arc<MetadataCache>,
    is_installed: Arc<AtomicBool>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl Loader {
    /// Starts the thread. Until [`Loader::install`] it tells the cache alone.
    pub(crate) fn start(cache: Arc<MetadataCache>, halt: &Arc<Halt>) -> std::io::Result<Loader> {
        let (sender, tasks) = channel();
        let (halt, published) = (halt.clone(), cache.clone());
        let thread = std::thread::Builder::new()
            .name("metadata-loader".to_owned())
            .spawn(move || {
                // Without it this node acts on nothing any more.
                let _guard = halt.on_panic("metadata-loader");
                let mut running = Running {
                    cache: published,
                    halt: halt.clone(),
                    watcher: None,
                    listeners: None,
                };
                running.run(&tasks);
            })?;
        Ok(Loader {
            tasks: sender,
            cache,
            is_installed: Arc::default(),
            thread: Arc::new(Mutex::new(Some(thread))),
        })
    }

    /// Has everybody act on what was committed, then answers.
    pub fn load(&self, committed: Option<Box<Committed>>, answers: Vec<Answer>) {
        let changes = committed.as_deref().map_or(0, changes_of_partitions);
        self.cache.changes_ahead.fetch_add(changes, Ordering::Relaxed);
        // Answers that are dropped, with a thread that ended, say so themselves.
        let _ = self.tasks.send(Task::Load(committed, answers));
    }

    /// Has somebody act on each image before everybody else, whatever the node is: first on what there is.
    pub fn watch(&self, watcher: Listener) {
        let _ = self.tasks.send(Task::Watch(watcher));
    }

    /// Has the parts of a broker act from now on: first on everything there is.
    pub fn install(&self, listeners: Listeners) -> oneshot::Receiver<()> {
        let (done, receiver) = oneshot::channel();
        let _ = self.tasks.send(Task::Install(Box::new(listeners), done));
        self.is_installed.store(true, Ordering::Release);
        receiver
    }

    /// Returns once everything that was committed before is acted on by all.
    pub fn settle(&self) {
        let (sender, receiver) = oneshot::channel();
        let settled = move |_| sender.send(()).unwrap_or_default();
        self.load(None, vec![Box::new(settled)]);
        // A thread that ended has halted the node.
        let _ = receiver.blocking_recv();
    }

    /// Whether the parts of a broker act on what is committed.
    pub(crate) fn is_installed(&self) -> bool {
        self.is_installed.load(Ordering::Acquire)
    }

    /// Ends the thread, once everything before is acted on.
    pub fn stop(&self) {
        let _ = self.tasks.send(Task::Stop);
        if let Some(thread) = self.thread.lock().take() {
            // A panic of the thread has halted the node.
            let _ = thread.join();
        }
    }
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader").finish_non_exhaustive()
    }
}

struct Running {
    cache: Arc<MetadataCache>,
    halt: Arc<Halt>,
    watcher: Option<Listener>,
    listeners: Option<Listeners>,
}

impl Running {
    fn run(&mut self, tasks: &Receiver<Task>) {
        let mut tried = Instant::now();
        loop {
            // Also where there is never a pause: Apache Kafka's controller commits something twice a second.
            if tried.elapsed() >= AGAIN {
                self.try_again();
                tried = Instant::now();
            }
            match tasks.recv_timeout(AGAIN) {
                Ok(Task::Load(committed, answers)) => {
                    if let Some(committed) = committed {
                        let changes = changes_of_partitions(&committed);
                        self.publish(committed.image, &committed.delta);
                        self.cache.changes_ahead.fetch_sub(changes, Ordering::Relaxed);
                    }
                    answers.into_iter().for_each(|answer| answer(Ok(())));
                }
                Ok(Task::Watch(mut watcher)) => {
                    let image = self.cache.image();
                    watcher(&image, &Delta::of_whole(&image));
                    self.watcher = Some(watcher);
                }
                Ok(Task::Install(mut listeners, done)) => {
                    (listeners.begin)(&self.cache.image());
                    self.listeners = Some(*listeners);
                    let _ = done.send(());
                }
                Err(RecvTimeoutError::Timeout) => {}
                Ok(Task::Stop) | Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// When this returns, everybody has acted on the image.
    fn publish(&mut self, image: Image, delta: &Delta) {
        // A start refuses such a level; a node that was away when it came meets it here.
        if !delta.features.is_empty()
            && let Some((feature, level, max)) = image.features.beyond_this_version()
        {
            return self.halt.call(format!(
                "the cluster uses {feature} level {level}, but this version supports at most {max}: run a newer version"
            ));
        }
        let image = Arc::new(image);
        let cache = self.cache.clone();
        // What a starting node replays is history.
        if cache.is_loaded() {
            log_changes(&cache.image(), &image, delta);
            cache
                .timeline
                .lock()
                .record(&cache.image(), &image, delta, now_ms());
        }
        let publish = || cache.publish(image.clone(), delta);
        if delta.is_empty() {
            publish();
        } else {
            self.tell(&image, delta, publish);
        }
    }

    fn tell(&mut self, image: &Arc<Image>, delta: &Delta, between: impl FnOnce()) {
        if let Some(watcher) = &mut self.watcher {
            watcher(image, delta);
        }
        match &mut self.listeners {
            Some(listeners) => {
                (listeners.replicas)(image, delta);
                between();
                (listeners.coordinators)(image, delta);
            }
            None => between(),
        }
    }

    /// Has those act once more who could not before.
    fn try_again(&mut self) {
        let Some(listeners) = &mut self.listeners else {
            return;
        };
        let partitions = (listeners.unhosted)();
        let image = self.cache.image();
        let mut delta = Delta::default();
        for (id, partition) in partitions {
            if let Some(topic) = image.topics.by_id(id) {
                delta.partition_changed(id, &topic.name, partition);
            }
        }
        if !delta.is_empty() {
            self.tell(&image, &delta, || ());
        }
    }
}

/// 1 where there are any.
fn changes_of_partitions(committed: &Committed) -> usize {
    usize::from(!committed.delta.topics.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_partitions_is_ahead_until_it_is_acted_on() {
        let cache = Arc::new(MetadataCache::new(Arc::default()));
        let loader = Loader::start(cache.clone(), &Arc::default()).unwrap();
        let (go_on, held) = channel::<()>();
        loader.watch(Box::new(move |_, _| _ = held.recv()));
        let mut changed = Delta::default();
        changed.partition_changed(Uuid([1; 16]), &"orders".into(), 0);
        for delta in [changed, Delta::default()] {
            let image = Image::default();
            loader.load(Some(Box::new(Committed { image, delta })), Vec::new());
        }
        assert_eq!(cache.changes_ahead.load(Ordering::Relaxed), 1);
        drop(go_on);
        loader.settle();
        assert_eq!(cache.changes_ahead.load(Ordering::Relaxed), 0);
        loader.stop();
    }
}
