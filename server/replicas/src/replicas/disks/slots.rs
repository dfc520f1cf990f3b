//! The entries of `log.dirs`, and the directory that each of them is now.
//!
//! A directory that has failed never works again: another one is opened under its path and takes its place. The old one is
//! kept, emptied, so that readers need no lock, and so that its id is known.

use std::iter::successors;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use model::Uuid;
use node::directories::{self, DirSlot};
use parking_lot::Mutex;

use crate::replicas::dir::HostedDir;

/// The log directories of a broker.
#[derive(Debug)]
pub(in crate::replicas) struct Dirs(Vec<Arc<Slot>>);

/// An entry of `log.dirs`.
#[derive(Debug, Default)]
pub(in crate::replicas) struct Slot {
    pub(super) path: PathBuf,
    first: OnceLock<Box<Turn>>,
    returns: AtomicUsize,
    trouble: Mutex<Option<String>>,
    /// Nobody waits for what it held any more.
    is_given_up: AtomicBool,
}

#[derive(Debug)]
struct Turn {
    dir: Arc<HostedDir>,
    next: OnceLock<Box<Turn>>,
}

impl Dirs {
    /// Those that a start has opened, in their order, then the `paths` that it could not.
    pub(in crate::replicas) fn new(opened: &[Arc<HostedDir>], paths: &[PathBuf]) -> Dirs {
        let slot = |path: PathBuf| {
            Arc::new(Slot {
                path,
                ..Slot::default()
            })
        };
        let mut slots = Vec::new();
        for dir in opened {
            let filled = slot(dir.log_dir().path().to_owned());
            filled.put(dir.clone());
            slots.push(filled);
        }
        let is_missing = |path: &&PathBuf| opened.iter().all(|dir| dir.log_dir().path() != path.as_path());
        slots.extend(paths.iter().filter(is_missing).cloned().map(slot));
        Dirs(slots)
    }

    pub(in crate::replicas) fn slots(&self) -> &[Arc<Slot>] {
        &self.0
    }

    /// The path of each entry, whatever has become of it.
    pub(in crate::replicas) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.0.iter().map(|slot| slot.path.as_path())
    }

    /// The directories of now, those that have failed included.
    pub(in crate::replicas) fn iter(&self) -> impl Iterator<Item = &Arc<HostedDir>> {
        self.0.iter().filter_map(|slot| slot.dir())
    }

    /// Those that have not.
    pub(in crate::replicas) fn working(&self) -> impl Iterator<Item = &Arc<HostedDir>> {
        self.iter().filter(|dir| !dir.is_failed())
    }

    pub(in crate::replicas) fn first(&self) -> Option<&Arc<HostedDir>> {
        self.iter().next()
    }

    pub(super) fn works(&self, id: Uuid) -> bool {
        self.working().any(|dir| dir.id() == id)
    }

    /// The ids of all that were in use since the start, and are not.
    pub(in crate::replicas) fn failed(&self) -> Vec<Uuid> {
        directories::failed(&self.0)
    }
}

impl DirSlot for Slot {
    fn ids(&self) -> impl Iterator<Item = Uuid> {
        self.turns().map(|turn| turn.dir.id())
    }

    fn is_online(&self) -> bool {
        self.dir().is_some_and(|dir| !dir.is_failed())
    }

    fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Acquire)
    }
}

impl Slot {
    fn turns(&self) -> impl Iterator<Item = &Turn> {
        let first = self.first.get().map(|turn| &**turn);
        successors(first, |turn| turn.next.get().map(|next| &**next))
    }

    /// The directory that it is, or was last.
    pub(super) fn dir(&self) -> Option<&Arc<HostedDir>> {
        self.turns().last().map(|turn| &turn.dir)
    }

    fn put(&self, dir: Arc<HostedDir>) {
        let end = self.turns().last().map_or(&self.first, |turn| &turn.next);
        let next = OnceLock::new();
        // One thread puts directories in.
        let _ = end.set(Box::new(Turn { dir, next }));
    }

    /// It is this directory from now on.
    pub(super) fn put_back(&self, dir: Arc<HostedDir>) {
        self.put(dir);
        self.returns.fetch_add(1, Ordering::Relaxed);
        *self.trouble.lock() = None;
    }

    pub(super) fn returns(&self) -> usize {
        self.returns.load(Ordering::Relaxed)
    }

    /// Why it is out of use and what is being done, if it is.
    pub(super) fn trouble(&self) -> Option<String> {
        if self.is_online() {
            return None;
        }
        let told = self.trouble.lock().clone();
        let failure = || self.dir()?.failure().map(str::to_owned);
        let unopened = || "it could not be opened at startup".to_owned();
        Some(told.or_else(failure).unwrap_or_else(unopened))
    }

    /// Says how it is to who asks, and to the log where that is news.
    pub(super) fn tell(&self, trouble: String) {
        let mut told = self.trouble.lock();
        if told.as_ref() != Some(&trouble) {
            tracing::warn!("log directory {} is offline: {trouble}", self.path.display());
            *told = Some(trouble);
        }
    }

    pub(super) fn give_up(&self) {
        self.is_given_up.store(true, Ordering::Release);
    }

    /// What it held is waited for again.
    pub(super) fn hope(&self) {
        self.is_given_up.store(false, Ordering::Release);
    }
}
