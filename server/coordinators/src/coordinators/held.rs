//! The lock of a shard's state. It can be waited for in one way only: with a guard that, once the lock is free again,
//! gives the answers that were found and takes in the commits that were heard of meanwhile. Who hears of a commit while
//! somebody holds the lock relies on that, and goes away.

use std::ops::{Deref, DerefMut};

use parking_lot::{Mutex, MutexGuard};

use super::host::{Answers, Host, State, give};
use super::kind::Kind;

pub(super) struct StateLock<K: Kind>(Mutex<State<K>>);

impl<K: Kind> StateLock<K> {
    pub(super) fn new(state: State<K>) -> StateLock<K> {
        StateLock(Mutex::new(state))
    }

    pub(super) fn hold<'h>(&'h self, host: &'h Host<K>) -> Held<'h, K> {
        Held {
            state: self.0.lock(),
            release: Release {
                host,
                answers: Answers::<K>::new(),
            },
        }
    }

    /// For [`Host::catch_up`] alone, which looks again after it has let go.
    pub(super) fn try_hold(&self) -> Option<MutexGuard<'_, State<K>>> {
        self.0.try_lock()
    }
}

/// The state, held.
pub(super) struct Held<'h, K: Kind> {
    /// Before the release: fields are dropped in this order.
    state: MutexGuard<'h, State<K>>,
    release: Release<'h, K>,
}

/// What is to be done once the lock is free.
struct Release<'h, K: Kind> {
    host: &'h Host<K>,
    answers: Answers<K>,
}

impl<K: Kind> Held<'_, K> {
    /// The state, and where to put the answers that go out after the lock.
    pub(super) fn parts(&mut self) -> (&mut State<K>, &mut Answers<K>) {
        (&mut self.state, &mut self.release.answers)
    }
}

impl<K: Kind> Deref for Held<'_, K> {
    type Target = State<K>;

    fn deref(&self) -> &State<K> {
        &self.state
    }
}

impl<K: Kind> DerefMut for Held<'_, K> {
    fn deref_mut(&mut self) -> &mut State<K> {
        &mut self.state
    }
}

impl<K: Kind> Drop for Release<'_, K> {
    fn drop(&mut self) {
        give(std::mem::take(&mut self.answers));
        self.host.catch_up();
    }
}
