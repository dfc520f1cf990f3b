//! When each record is to be sent: the first at once, then one every so often, whatever became of those before.

use std::io::ErrorKind;
use std::os::fd::{AsFd as _, OwnedFd};
use std::time::{Duration, Instant};

use tokio::io::unix::AsyncFd;

/// A pace, kept by a timer of the kernel where there is one: that of the runtime only counts milliseconds.
#[derive(Debug)]
pub(crate) struct Pace {
    start: Instant,
    interval: Duration,
    timer: Option<AsyncFd<OwnedFd>>,
}

impl Pace {
    /// So many records a second, from now on.
    #[expect(
        deprecated,
        reason = "unsound only for what does not own its descriptor; an `OwnedFd` does, and its successor is unsafe"
    )]
    pub(crate) fn start(per_second: f64) -> anyhow::Result<Pace> {
        let timer = match platform::current().timer() {
            Err(error) if error.kind() == ErrorKind::Unsupported => None,
            timer => Some(AsyncFd::new(timer?)?),
        };
        Ok(Pace {
            start: Instant::now(),
            interval: Duration::try_from_secs_f64(1.0 / per_second)?,
            timer,
        })
    }

    /// When the record of this number is due.
    pub(crate) fn due(&self, index: u64) -> Instant {
        let nanoseconds = self.interval.as_nanos().saturating_mul(u128::from(index));
        self.start + Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
    }

    /// Waits until then.
    pub(crate) async fn wait_until(&self, due: Instant) -> anyhow::Result<()> {
        loop {
            let wait = due.saturating_duration_since(Instant::now());
            if wait.is_zero() {
                return Ok(());
            }
            let Some(timer) = &self.timer else {
                tokio::time::sleep(wait).await;
                continue;
            };
            platform::current().set_timer(timer.as_fd(), wait)?;
            // Setting it anew takes back what it told: nothing has to be read.
            timer.readable().await?.clear_ready();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_record_is_early_and_a_late_one_does_not_move_the_others() {
        let pace = Pace::start(2000.0).unwrap();
        for index in [1, 2, 3] {
            let due = pace.due(index);
            assert_eq!(
                due - pace.due(0),
                Duration::from_micros(500) * u32::try_from(index).unwrap()
            );
            pace.wait_until(due).await.unwrap();
            assert!(Instant::now() >= due);
        }
        assert!(Pace::start(0.0).is_err());
    }
}
