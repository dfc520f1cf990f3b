//! Telling of what takes longer than anybody expects: once, with the reason where one is known, and again when it goes
//! on. Who calls from a terminal sits before a silent screen otherwise; a service has it in its log.

use std::borrow::Cow;
use std::pin::pin;
use std::time::Duration;

use model::TopicPartition;
use tokio::time::{Instant, sleep_until};

use crate::error::ClientError;

/// How long anything may take in silence.
pub(crate) const SILENCE: Duration = Duration::from_secs(3);

/// One thing that is waited for.
#[derive(Debug)]
pub(crate) struct Patience {
    what: Cow<'static, str>,
    began: Instant,
    tell_at: Instant,
    reason: Option<ClientError>,
    /// When it failed last.
    last: Instant,
    is_told: bool,
}

impl Patience {
    pub(crate) fn new(what: impl Into<Cow<'static, str>>) -> Patience {
        Patience::since(what, Instant::now())
    }

    pub(crate) fn since(what: impl Into<Cow<'static, str>>, began: Instant) -> Patience {
        Patience {
            what: what.into(),
            began,
            tell_at: began + SILENCE,
            reason: None,
            last: Instant::now(),
            is_told: false,
        }
    }

    /// As long as nothing fails, this may take so much longer.
    pub(crate) fn and(mut self, longer: Duration) -> Patience {
        self.tell_at += longer;
        self
    }

    /// Waits for a part of it.
    pub(crate) async fn watch<T>(&mut self, part: impl Future<Output = T>) -> T {
        let mut part = pin!(part);
        if !self.is_told {
            tokio::select! {
                biased;
                done = &mut part => return done,
                () = sleep_until(self.tell_at) => self.tell(),
            }
        }
        part.await
    }

    /// A try failed, and there will be another one.
    pub(crate) fn failed(&mut self, error: &ClientError) {
        self.reason = Some(error.clone());
        self.last = Instant::now();
        self.tell_at = self.tell_at.min(self.began + SILENCE);
        if !self.is_told && Instant::now() >= self.tell_at {
            self.tell();
        }
    }

    /// It has come to a good end.
    pub(crate) fn succeeded(&self) {
        if self.is_told && !self.is_told_elsewhere() {
            tracing::warn!(
                "recovered after {} s: {}",
                self.began.elapsed().as_secs(),
                self.what
            );
        }
    }

    fn tell(&mut self) {
        self.is_told = true;
        if self.is_told_elsewhere() {
            return;
        }
        let reason = match &self.reason {
            // What was asked for stands there already.
            Some(ClientError::Broker { error, .. }) => error.to_string(),
            Some(error) => error.to_string(),
            None => "no response yet".to_owned(),
        };
        tracing::warn!("still waiting: {}: {reason}", self.what);
    }

    /// An address that cannot be reached is told where connections are opened, once for all who want to go there.
    fn is_told_elsewhere(&self) -> bool {
        matches!(
            self.reason,
            Some(ClientError::Unreachable(_) | ClientError::Disconnected { .. })
        )
    }
}

/// The partition that fails for now: one speaks for all, since many may fail for one reason.
#[derive(Debug, Default)]
pub(crate) struct FailingPartition(Option<(TopicPartition, Patience)>);

/// Who has not failed for so long is no longer tried, and speaks for nobody.
const FORGOTTEN: Duration = Duration::from_secs(60);

impl FailingPartition {
    /// Something that was wanted of a partition `since` then failed, and will be tried again.
    pub(crate) fn failed(
        &mut self,
        what: &str,
        partition: &TopicPartition,
        since: Instant,
        error: &ClientError,
    ) {
        self.0
            .take_if(|(_, patience)| patience.last.elapsed() > FORGOTTEN);
        let (failing, patience) = self.0.get_or_insert_with(|| {
            (
                partition.clone(),
                Patience::since(format!("{what} {partition}"), since),
            )
        });
        if failing == partition {
            patience.failed(error);
        }
    }

    /// It went well.
    pub(crate) fn succeeded(&mut self, partition: &TopicPartition) {
        if let Some((_, patience)) = self.0.take_if(|(failing, _)| failing == partition) {
            patience.succeeded();
        }
    }

    /// It was given up; whoever wanted it is told.
    pub(crate) fn given_up(&mut self, partition: &TopicPartition) {
        self.0.take_if(|(failing, _)| failing == partition);
    }
}

#[cfg(test)]
mod tests {
    use model::ErrorCode;

    use super::*;

    #[tokio::test]
    async fn what_takes_long_is_told_once_and_sooner_when_it_fails() {
        let refused = ClientError::broker("x", ErrorCode::NotLeaderOrFollower.into());
        let now = Instant::now();
        let mut early = Patience::since("x", now).and(SILENCE);
        early.failed(&refused);
        assert!(!early.is_told);
        let mut late = Patience::since("x", now.checked_sub(SILENCE).unwrap()).and(SILENCE);
        assert_eq!(late.watch(async { 7 }).await, 7);
        assert!(!late.is_told, "it may take longer while nothing fails");
        late.failed(&refused);
        assert!(late.is_told);
    }

    #[test]
    fn one_partition_speaks_for_all_that_fail() {
        let refused = ClientError::broker("x", ErrorCode::KafkaStorageError.into());
        let [first, second] = [0, 1].map(|partition| TopicPartition::new("t", partition));
        let mut failing = FailingPartition::default();
        let now = Instant::now();
        failing.failed("writing to", &first, now, &refused);
        failing.failed("writing to", &second, now, &refused);
        failing.succeeded(&second);
        assert_eq!(failing.0.as_ref().unwrap().0, first);
        failing.given_up(&first);
        assert!(failing.0.is_none());
    }
}
