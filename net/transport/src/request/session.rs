//! A connection's login, and the next one before its session ends (KIP-368).
//!
//! A peer closes the connection when it reads a request after the session's end, and takes a new login at any time. So
//! nothing is done while nothing is sent, and a request leaves only if the peer will read it in time: one behind a fetch
//! that may be parked beyond the end waits here, where it would else have waited there.

use std::sync::Arc;
use std::time::Duration;

use identity::LoginError;
use model::ErrorCode;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout};
use wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use wire::messages::sasl_handshake::SaslHandshakeRequest;
use wire::{ApiKey, Request, Str};

use super::error::RequestError;
use super::{Shared, encode, read_body};
use crate::connection::FramedConnection;
use crate::sasl::Login;

/// From this version on the messages of a mechanism travel in requests.
const HANDSHAKE_VERSION: i16 = 1;
/// No other request is under way beside those of a login.
const CORRELATION_ID: i32 = i32::MAX;
/// More messages than any mechanism has.
const STEPS_MAX: usize = 8;
/// Peers refuse renewals that follow each other more closely.
const RENEWALS_APART: Duration = Duration::from_secs(1);
/// What is left of a short session for a request's way to the peer, up to half of it.
const MARGIN_MIN: Duration = Duration::from_secs(5);

/// What a connection logs in with, and for how long that holds.
#[derive(Debug)]
pub(super) struct Session {
    login: Arc<Login>,
    address: Arc<str>,
    client_id: Str,
    /// Of SaslAuthenticate.
    version: i16,
    /// How long one login may take.
    patience: Duration,
    /// `None` for a session without an end.
    term: Option<Term>,
    renewed: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct Term {
    half: Instant,
    /// What the peer reads by then is in time.
    safe_until: Instant,
}

impl Term {
    fn new(begun: Instant, lifetime_ms: i64) -> Option<Term> {
        let lifetime = Duration::from_millis(u64::try_from(lifetime_ms).ok().filter(|ms| *ms > 0)?);
        let margin = (lifetime / 8).max(MARGIN_MIN).min(lifetime / 2);
        Some(Term {
            half: begun.checked_add(lifetime / 2)?,
            safe_until: begun.checked_add(lifetime - margin)?,
        })
    }
}

impl Session {
    /// Of a connection whose versions are known; it has not logged in yet.
    pub(super) fn new(
        shared: &Shared,
        login: Arc<Login>,
        patience: Duration,
    ) -> Result<Session, RequestError> {
        let common = |api: ApiKey, lowest: i16| {
            let version = shared.versions.common(api).filter(|version| *version >= lowest);
            version.ok_or_else(|| RequestError::UnsupportedApi {
                address: shared.address.clone(),
                api: api.name(),
            })
        };
        common(ApiKey::SaslHandshake, HANDSHAKE_VERSION)?;
        Ok(Session {
            login,
            address: shared.address.clone(),
            client_id: shared.client_id.clone(),
            version: common(ApiKey::SaslAuthenticate, 0)?,
            patience,
            term: None,
            renewed: None,
        })
    }

    /// Whether a request is in time that the peer reads now, or when those before it are answered at the latest.
    pub(super) fn lasts(&self, answered_by: Option<Instant>) -> bool {
        self.term
            .is_none_or(|term| Instant::now() < term.safe_until && answered_by < Some(term.safe_until))
    }

    /// Logs in again, unless the session is young. No answer may be outstanding.
    pub(super) async fn renew(&mut self, connection: &mut FramedConnection) -> Result<(), RequestError> {
        if self.term.is_none_or(|term| Instant::now() < term.half) {
            return Ok(());
        }
        if let Some(renewed) = self.renewed {
            sleep_until(renewed + RENEWALS_APART).await;
        }
        self.log_in(connection).await?;
        self.renewed = Some(Instant::now());
        Ok(())
    }

    /// Logs in. No answer may be outstanding.
    pub(super) async fn log_in(&mut self, connection: &mut FramedConnection) -> Result<(), RequestError> {
        let in_time = timeout(self.patience, self.exchange(connection)).await;
        self.term = in_time.map_err(|_| RequestError::TimedOut {
            api: ApiKey::SaslAuthenticate.name(),
            address: self.address.clone(),
            after: self.patience,
        })??;
        Ok(())
    }

    async fn exchange(&self, connection: &mut FramedConnection) -> Result<Option<Term>, RequestError> {
        let (login, host) = (self.login.clone(), host_of(&self.address).to_owned());
        let started = spawn_blocking(move || login.start(&host)).await;
        let mut exchange = started
            .map_err(|error| self.lost(error))?
            .map_err(|error| match error {
                LoginError::Unreachable(reason) => self.lost(reason),
                LoginError::Refused(reason) => self.refused(&reason),
            })?;
        self.shake_hands(connection).await?;
        let mut message = exchange.begin();
        for _ in 0..STEPS_MAX {
            let request = SaslAuthenticateRequest {
                auth_bytes: message.into(),
            };
            // The peer counts the session from some time after this.
            let sent = Instant::now();
            let answer = self.ask(connection, &request, self.version).await?;
            if answer.error_code != 0 {
                let told = answer.error_message.as_deref().filter(|told| !told.is_empty());
                return Err(self.refused(told.unwrap_or("the credentials were rejected")));
            }
            let stepping = spawn_blocking(move || (exchange.step(&answer.auth_bytes), exchange));
            let (next, back) = stepping.await.map_err(|error| self.lost(error))?;
            match next.map_err(|refusal| self.refused(&refusal.reason))? {
                Some(next) => (message, exchange) = (next, back),
                None => return Ok(Term::new(sent, answer.session_lifetime_ms)),
            }
        }
        Err(self.refused("the SASL exchange exceeded the maximum number of steps"))
    }

    async fn shake_hands(&self, connection: &mut FramedConnection) -> Result<(), RequestError> {
        let mechanism = self.login.mechanism();
        let request = SaslHandshakeRequest {
            mechanism: mechanism.into(),
        };
        let answer = self.ask(connection, &request, HANDSHAKE_VERSION).await?;
        let reason = match ErrorCode::from_code(answer.error_code) {
            Some(ErrorCode::None) => return Ok(()),
            Some(ErrorCode::UnsupportedSaslMechanism) => {
                let enabled: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
                format!(
                    "{mechanism} is not enabled on the listener; set sasl.mechanism to one of [{}]",
                    enabled.join(", ")
                )
            }
            Some(ErrorCode::IllegalSaslState) => {
                "the listener does not use SASL; set security.protocol to match it".to_owned()
            }
            _ => format!("SaslHandshake failed with error code {}", answer.error_code),
        };
        Err(self.refused(&reason))
    }

    async fn ask<R: Request>(
        &self,
        connection: &mut FramedConnection,
        request: &R,
        version: i16,
    ) -> Result<R::Response, RequestError> {
        connection.enqueue(encode(&self.client_id, CORRELATION_ID, request, version)?);
        let frame = connection.next_frame().await.map_err(|error| self.lost(error))?;
        if !frame.starts_with(&CORRELATION_ID.to_be_bytes()) {
            return Err(self.lost("received an unexpected response"));
        }
        read_body::<R>(frame, version)
    }

    fn lost(&self, reason: impl ToString) -> RequestError {
        RequestError::disconnected(&self.address, reason)
    }

    fn refused(&self, reason: &str) -> RequestError {
        RequestError::Authentication {
            address: self.address.clone(),
            // The peer's words go into logs.
            reason: reason.replace(char::is_control, " ").into(),
        }
    }
}

fn host_of(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests;
