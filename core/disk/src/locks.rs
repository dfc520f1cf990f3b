//! Locks that outlive a panic of their holder: it ends one thread or one connection, and the others go on with the log.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Takes a lock, whatever became of who had it last.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
