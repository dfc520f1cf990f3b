//! Where a replica lies, where the controller believes it, and the short hold while it changes directories
//! (`docs/design/operations.md`).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use metadata::image::DIRECTORY_MIGRATING;
use model::Uuid;
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use storage::Unsynced;

use super::Replicas;
use super::dir::HostedDir;
use super::partition::HostedPartition;
use super::syncer::SyncNeed;

/// See the module.
pub(super) struct Home {
    /// Every directory that it has lain in, once: none is let go of, so that a look needs neither a lock nor a count.
    first: Link,
    current: AtomicUsize,
    is_held: AtomicBool,
    /// Written for the length of a hold.
    switching: RwLock<()>,
    /// Taken by who begins, cancels or completes a move, and by who deletes the replica.
    pub(super) turn: Mutex<()>,
    is_deleted: AtomicBool,
    place: Mutex<Place>,
}

struct Link {
    dir: Arc<HostedDir>,
    next: OnceLock<Box<Link>>,
}

#[derive(Clone, Copy)]
struct Place {
    told: Told,
    /// The directory that it is about to move to: the controller hears of that first (KIP-858).
    announced: Option<Uuid>,
    /// A move was announced while the metadata had this log in its own directory.
    is_moved_log: bool,
}

/// Where the metadata log has a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    /// This broker does not act on it yet.
    NotYet,
    /// It knows of no directories.
    Nothing,
    /// The partition is older than KIP-858. The lifecycle reports its directory once `metadata.version` allows that.
    Migrating,
    Dir(Uuid),
}

/// As long as there is one, nothing changes the files of a log, and nobody else syncs them. Who has it wakes nobody: they
/// may append.
pub(super) struct Hold<'a> {
    home: &'a Home,
    _switching: RwLockWriteGuard<'a, ()>,
}

impl Link {
    fn new(dir: Arc<HostedDir>) -> Link {
        Link {
            dir,
            next: OnceLock::new(),
        }
    }
}

impl Home {
    pub(super) fn new(dir: Arc<HostedDir>) -> Home {
        Home {
            first: Link::new(dir),
            current: AtomicUsize::new(0),
            is_held: AtomicBool::new(false),
            switching: RwLock::new(()),
            turn: Mutex::new(()),
            is_deleted: AtomicBool::new(false),
            place: Mutex::new(Place {
                told: Told::NotYet,
                announced: None,
                is_moved_log: false,
            }),
        }
    }

    pub(super) fn dir(&self) -> &Arc<HostedDir> {
        let mut link = &self.first;
        for _ in 0..self.current.load(Ordering::Acquire) {
            if let Some(next) = link.next.get() {
                link = &**next;
            }
        }
        &link.dir
    }

    /// Whether an append would have to wait.
    pub(super) fn is_held(&self) -> bool {
        self.is_held.load(Ordering::Acquire)
    }

    /// Waits for the end of a hold, and keeps the next one off: for who uses the log's files by their names without its lock.
    pub(super) fn stay(&self) -> RwLockReadGuard<'_, ()> {
        // A thread may ask twice: a hold is only tried, so no writer waits in between.
        self.switching.read()
    }

    /// `None` while somebody needs the log to stay. An append that has the partition's lock already still goes through.
    pub(super) fn try_hold(&self) -> Option<Hold<'_>> {
        let switching = self.switching.try_write()?;
        self.is_held.store(true, Ordering::Release);
        Some(Hold {
            home: self,
            _switching: switching,
        })
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.is_deleted.load(Ordering::Acquire)
    }

    pub(super) fn told(&self) -> Told {
        self.place.lock().told
    }
}

impl Hold<'_> {
    /// The replica lies in another directory from now on.
    pub(super) fn move_to(&self, dir: &Arc<HostedDir>) {
        let (mut link, mut index) = (&self.home.first, 0);
        while !Arc::ptr_eq(&link.dir, dir) {
            link = &**link.next.get_or_init(|| Box::new(Link::new(dir.clone())));
            index += 1;
        }
        self.home.current.store(index, Ordering::Release);
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.home.is_held.store(false, Ordering::Release);
    }
}

impl HostedPartition {
    /// Whether it changes directories just now: an append waits for a disk then.
    pub fn is_held(&self) -> bool {
        self.home.is_held()
    }

    /// The id of its topic, and its index.
    pub fn key(&self) -> (Uuid, i32) {
        (self.topic_id(), self.topic_partition().partition)
    }
}

impl HostedDir {
    /// What of a partition is to be synced here. One that has moved away since it was queued is handed on: this directory's
    /// journal and its syncs do nothing for it.
    pub(super) fn unsynced_of(&self, partition: &Arc<HostedPartition>) -> Option<Unsynced> {
        let unsynced = partition.take_unsynced(self);
        if unsynced.is_none() && !std::ptr::eq(self, Arc::as_ptr(partition.dir())) {
            partition.dir().queue_for_sync(partition, SyncNeed::Waiting);
        }
        unsynced
    }
}

impl Replicas {
    /// The metadata log has a replica in this directory, if in any.
    pub(super) fn note_place(&self, hosted: &HostedPartition, told: Option<Uuid>) {
        let told = match told {
            None => Told::Nothing,
            Some(DIRECTORY_MIGRATING) => Told::Migrating,
            Some(dir) => Told::Dir(dir),
        };
        self.change_place(hosted, |place| place.told = told);
    }

    /// Has the controller told that a replica lies in a directory that it is about to move to; or where it does lie.
    pub(super) fn announce(&self, hosted: &HostedPartition, dir: Option<Uuid>) {
        self.change_place(hosted, |place| {
            place.is_moved_log |= dir.is_some() && place.told == Told::Dir(hosted.dir().id());
            place.announced = dir;
        });
    }

    /// Whether a replica is online with a log for which a move was announced. A rebuilt or reopened one has another log.
    pub fn is_moved_log(&self, (topic_id, index): (Uuid, i32)) -> bool {
        self.partition_by_id(topic_id, index)
            .is_some_and(|it| it.home.place.lock().is_moved_log)
    }

    /// Remembers the place of a replica for the controller, if that believes something else.
    fn change_place(&self, hosted: &HostedPartition, change: impl FnOnce(&mut Place)) {
        let mut misplaced = self.misplaced.lock();
        let mut place = hosted.home.place.lock();
        change(&mut place);
        // A move may outlast the directory of its replica, which is another one once that is back.
        let served = self.partition_by_id(hosted.topic_id(), hosted.topic_partition().partition);
        if hosted.home.is_deleted() || served.is_some_and(|it| !std::ptr::eq(Arc::as_ptr(&it), hosted)) {
            return;
        }
        let dir = place.announced.unwrap_or_else(|| hosted.dir().id());
        if matches!(place.told, Told::NotYet | Told::Nothing) || place.told == Told::Dir(dir) {
            misplaced.remove(&hosted.key());
        } else if misplaced.insert(hosted.key(), dir) != Some(dir) {
            hosted.dir().tell_news();
        }
    }

    /// A replica is about to be deleted: when this returns, it stays in the directory that it is in.
    pub(super) fn end_moves_of(&self, hosted: &HostedPartition) {
        let _turn = hosted.home.turn.lock();
        hosted.home.is_deleted.store(true, Ordering::Release);
        self.moves.forget(hosted);
        self.misplaced.lock().remove(&hosted.key());
    }
}
