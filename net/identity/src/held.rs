//! A client's token or ticket: used until most of its life is over, and longer where no new one can be had.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use crate::LoginError;
use crate::system::now_ms;

/// After a renewal has failed, so that not every connection waits for a third party that is down.
const RETRY_MS: i64 = 10_000;

pub(crate) struct Held<T> {
    pub(crate) value: T,
    ends_ms: i64,
    renew_ms: AtomicI64,
}

impl<T> Held<T> {
    /// A server did not take it: the next login asks for another.
    pub(crate) fn doubt(&self) {
        self.renew_ms.store(i64::MIN, Ordering::Relaxed);
    }

    /// What is in `slot`, or after `window` of its life what `obtain` brings, with the time at which that ends.
    pub(crate) fn current(
        slot: &mut Option<Arc<Held<T>>>,
        window: f64,
        obtain: impl FnOnce() -> Result<(T, i64), LoginError>,
    ) -> Result<Arc<Held<T>>, LoginError> {
        let now = now_ms();
        if let Some(held) = slot
            .as_ref()
            .filter(|it| now < it.renew_ms.load(Ordering::Relaxed))
        {
            return Ok(Arc::clone(held));
        }
        match obtain() {
            Ok((value, ends_ms)) => {
                let use_ms = (ends_ms.saturating_sub(now) as f64 * window) as i64;
                let renew_ms = AtomicI64::new(now.saturating_add(use_ms));
                Ok(Arc::clone(slot.insert(Arc::new(Held {
                    value,
                    ends_ms,
                    renew_ms,
                }))))
            }
            Err(error) => {
                let now = now_ms();
                let Some(held) = slot.as_ref().filter(|it| now < it.ends_ms) else {
                    return Err(error);
                };
                tracing::warn!("{error}; authenticating with the cached credentials");
                held.renew_ms
                    .store(held.ends_ms.min(now + RETRY_MS), Ordering::Relaxed);
                Ok(Arc::clone(held))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_renewed_is_used_until_it_ends() {
        let down = || Err(LoginError::Unreachable("down".to_owned()));
        let (mut slot, later) = (None, now_ms() + 3_600_000);
        let mut get = |window, next| Held::current(&mut slot, window, || next).map(|it| it.value);
        assert!(get(0.8, down()).is_err());
        assert_eq!(get(0.8, Ok((1, 0))), Ok(1));
        assert!(get(0.8, down()).is_err());
        assert_eq!(get(0.0, Ok((2, later))), Ok(2));
        assert_eq!(get(0.0, Ok((3, later))), Ok(3));
        assert_eq!(get(0.8, down()), Ok(3));
    }
}
