//! One login, from the choice of its mechanism to its session or its refusal.

use std::sync::Arc;
use std::time::Duration;

use broker_network::request::{ConnectionInfo, Proof};
use broker_runtime::clock::{now_ms, steady_ms};
use broker_runtime::metrics::LoginEvent;
use bytes::Bytes;
use security::{Authenticated, Refusal, ServerExchange, ServerStep};
use tokio::sync::Semaphore;

use super::Logins;
use super::mechanism::Offered;

/// A longer message takes more than microseconds with any mechanism.
const INLINE_BYTES_MAX: usize = 4096;
/// So much of the name of a mechanism that is not offered gets into a log; none has more (RFC 4422).
const NAME_LETTERS_MAX: usize = 20;

/// What a login has made of a connection.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// By which mechanism.
    pub(crate) mechanism: String,
    /// Who it is.
    pub(crate) principal: Arc<str>,
    /// How that is known.
    pub(crate) proof: Proof,
    /// For how long, as the client is told: 0 for ever.
    pub(crate) lifetime_ms: i64,
    /// Until when, by the steady clock.
    pub(crate) ends_ms: Option<i64>,
}

/// What became of a client's message.
pub(crate) enum Step {
    /// This is to be sent, and the login goes on.
    Challenge(Vec<u8>, Box<Attempt>),
    /// This is to be sent, and it has logged in.
    Done(Vec<u8>, Session),
    /// This may be told, and the connection ends.
    Refused(String),
    /// It was not looked at, or what came of it is not told. The connection ends without a word: clients try again then, and not after a refusal.
    TurnedAway,
}

/// See the module. One that was begun and is dropped without a session counts against its address.
pub(crate) struct Attempt {
    logins: Arc<Logins>,
    connection: Arc<ConnectionInfo>,
    offered: Arc<Offered>,
    workers: Arc<Semaphore>,
    /// There from the first message on, or before where that needs no waiting.
    exchange: Option<Box<dyn ServerExchange>>,
    /// The session that is to be renewed.
    before: Option<Session>,
    is_owed: bool,
    /// Whether its address had failures left at its last message.
    may_guess: bool,
}

impl Attempt {
    /// `None` where the listener does not offer the mechanism.
    pub(crate) fn begin(
        logins: &Arc<Logins>,
        connection: &Arc<ConnectionInfo>,
        mechanism: &str,
        before: Option<&Session>,
    ) -> Option<Box<Attempt>> {
        let (offered, workers) = logins.offered(&connection.listener.name, mechanism)?;
        let exchange = offered
            .opened()
            .and_then(|mechanism| mechanism.exchange(&logins.accounts).ok());
        Some(Box::new(Attempt {
            logins: logins.clone(),
            connection: connection.clone(),
            offered,
            workers,
            exchange,
            before: before.cloned(),
            is_owed: false,
            may_guess: false,
        }))
    }

    /// Takes the client's next message: at once where that is cheap, else on another thread, when its listener has a worker
    /// free. What ends the connection is held back for `connection.failed.authentication.delay.ms`.
    pub(crate) async fn step(self: Box<Self>, message: Bytes) -> Step {
        let delay = Duration::from_millis(self.logins.failure_delay_ms.unsigned_abs());
        let is_costly = self.exchange.as_ref().is_none_or(|exchange| exchange.is_costly());
        let step = if is_costly || message.len() > INLINE_BYTES_MAX {
            let workers = self.workers.clone();
            let worker = workers.acquire_owned().await;
            // The worker is not free before the work is done, also when the client has left.
            let taking = tokio::task::spawn_blocking(move || {
                let _worker = worker;
                self.take(&message)
            });
            taking.await.unwrap_or(Step::TurnedAway)
        } else {
            self.take(&message)
        };
        if matches!(step, Step::Refused(_) | Step::TurnedAway) {
            tokio::time::sleep(delay).await;
        }
        step
    }

    fn take(mut self: Box<Self>, message: &[u8]) -> Step {
        let (listener, address) = (&self.connection.listener.name, self.connection.peer.ip());
        // A renewal has no deadline: it must not go by users that were taken out since its handshake.
        let current = self.logins.offered(listener, &self.offered.config.name);
        if !current.is_some_and(|(offered, _)| Arc::ptr_eq(&offered, &self.offered)) {
            return self.turn_away("the mechanism was reconfigured during authentication");
        }
        self.may_guess = self.logins.failures.admits(listener, address, steady_ms());
        // Who has a session does not lose it to the guesses of a neighbour.
        self.is_owed = self.before.is_some() || self.may_guess;
        if !self.is_owed {
            return self.turn_away(
                "too many failed authentications from this address (sasl.server.max.failure.rate.per.ip)",
            );
        }
        let exchange = self.exchange.take();
        let mut exchange =
            match exchange.map_or_else(|| self.offered.open()?.exchange(&self.logins.accounts), Ok) {
                Ok(exchange) => exchange,
                Err(problem) => return self.turn_away(&problem),
            };
        let now_ms = now_ms();
        match self
            .check_mechanism()
            .and_then(|()| exchange.step(message, now_ms))
        {
            Ok(ServerStep::Challenge(answer)) => {
                self.exchange = Some(exchange);
                Step::Challenge(answer, self)
            }
            Ok(ServerStep::Done(answer, who)) => match self.session(&who, now_ms) {
                Ok(session) => {
                    self.is_owed = false;
                    self.count(match self.before {
                        Some(_) => LoginEvent::Renewed,
                        None => LoginEvent::Succeeded,
                    });
                    Step::Done(answer, session)
                }
                Err(refusal) => self.refuse(refusal),
            },
            Err(refusal) => self.refuse(refusal),
        }
    }

    fn check_mechanism(&self) -> Result<(), Refusal> {
        let now = &self.offered.config.name;
        match &self.before {
            Some(Session { mechanism, .. }) if mechanism != now => Err(Refusal::openly(format!(
                "SASL mechanism '{now}' requested by client is not supported for re-authentication of mechanism '{mechanism}'"
            ))),
            _ => Ok(()),
        }
    }

    fn session(&self, who: &Authenticated, now_ms: i64) -> Result<Session, Refusal> {
        let principal: Arc<str> = format!("User:{}", who.name).into();
        let proof = if who.by_token { Proof::Token } else { Proof::Own };
        if let Some(before) = &self.before
            && (before.principal != principal || before.proof != proof)
        {
            return Err(Refusal::openly(format!(
                "Cannot change principals during re-authentication from {:?}: {principal:?}",
                before.principal
            )));
        }
        // A session of no time at all would be told as one without an end.
        let left_ms = who.expires_ms.map(|end| end.saturating_sub(now_ms).max(1));
        let lifetime_ms = left_ms.into_iter().chain(self.offered.config.max_reauth_ms).min();
        Ok(Session {
            mechanism: self.offered.config.name.clone(),
            principal,
            proof,
            lifetime_ms: lifetime_ms.unwrap_or(0),
            ends_ms: lifetime_ms.map(|lifetime_ms| steady_ms().saturating_add(lifetime_ms)),
        })
    }

    fn count(&self, event: LoginEvent) {
        self.logins
            .metrics
            .logins
            .count(&self.connection.listener.name, event);
    }

    fn refuse(&self, refusal: Refusal) -> Step {
        failed(
            &self.logins,
            &self.connection,
            &self.offered.config.name,
            &refusal,
            self.before.as_ref(),
        );
        // A renewal is told when the password of another is right: that must be no way round the rate.
        match self.may_guess {
            true => Step::Refused(refusal.told),
            false => Step::TurnedAway,
        }
    }

    /// The audit log is not told: nothing bounds how often this happens.
    fn turn_away(&self, reason: &str) -> Step {
        self.count(LoginEvent::TurnedAway);
        let mechanism = &self.offered.config.name;
        warn(&self.logins, &self.connection, mechanism, None, reason);
        Step::TurnedAway
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if self.is_owed {
            self.logins.failures.charge(
                &self.connection.listener.name,
                self.connection.peer.ip(),
                steady_ms(),
            );
        }
    }
}

/// A client has chosen a mechanism that its listener does not offer.
pub(crate) fn not_offered(
    logins: &Logins,
    connection: &ConnectionInfo,
    mechanism: &str,
    before: Option<&Session>,
) {
    let (failures, address) = (&logins.failures, connection.peer.ip());
    if failures.admits(&connection.listener.name, address, steady_ms()) {
        failures.charge(&connection.listener.name, address, steady_ms());
        let name: String = mechanism.chars().take(NAME_LETTERS_MAX).collect();
        let refusal = Refusal::openly("the SASL mechanism is not enabled on this listener");
        failed(logins, connection, &name, &refusal, before);
    } else {
        logins
            .metrics
            .logins
            .count(&connection.listener.name, LoginEvent::TurnedAway);
    }
}

/// A login was refused, of a connection that may have had a session: counts it, and tells both logs.
fn failed(
    logins: &Logins,
    connection: &ConnectionInfo,
    mechanism: &str,
    refusal: &Refusal,
    before: Option<&Session>,
) {
    let reason = &refusal.reason;
    let event = before.map_or(LoginEvent::Failed, |_| LoginEvent::NotRenewed);
    logins.metrics.logins.count(&connection.listener.name, event);
    logins.audit.authentication_failed(connection, mechanism, reason);
    warn(logins, connection, mechanism, refusal.user.as_deref(), reason);
}

fn warn(logins: &Logins, connection: &ConnectionInfo, mechanism: &str, user: Option<&str>, reason: &str) {
    if let Some(left_out) = logins.log.permit() {
        let (peer, listener) = (connection.peer, &connection.listener.name);
        tracing::warn!(%peer, %listener, ?mechanism, user, reason, left_out, "authentication failed");
    }
}
