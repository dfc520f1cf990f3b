//! Who sent a request.

use std::fmt;
use std::sync::{Arc, Weak};

use axum::extract::FromRequestParts;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Client;

use crate::body::Share;
use crate::guard::Arrival;
use crate::login::Login;
use crate::permit::Counted;
use crate::session::Session;
use crate::{Cluster, Costly, Credentials, Permit, Refusal, Service};

/// Somebody whose credentials the cluster has taken. Cheap to clone.
///
/// As an extractor: the one among the request's extensions, as for a router that is called in process; else by `Basic`,
/// `Bearer` or the cookie of a session; else 401.
#[derive(Clone)]
pub struct User {
    cluster: Cluster,
    login: Arc<Login>,
    service: Service,
    session: Option<Weak<Session>>,
}

impl User {
    pub(crate) fn new(
        cluster: Cluster,
        login: Arc<Login>,
        service: Service,
        session: Option<Weak<Session>>,
    ) -> User {
        User {
            cluster,
            login,
            service,
            session,
        }
    }

    /// The name, without `User:`; `ANONYMOUS` where nobody signs in.
    pub fn name(&self) -> &str {
        &self.login.name
    }

    /// What this user's state is kept under. Unlike the name, it is never the same for two principals of the cluster.
    pub fn state_key(&self) -> &str {
        &self.login.state_key
    }

    /// The client that this user's requests share.
    pub fn client(&self) -> &Client {
        self.login.client(self.service)
    }

    /// A client with connections of its own, for a consumer or a stream.
    pub fn new_client(&self) -> Client {
        self.login.new_client(self.service)
    }

    /// False once the cluster refuses the credentials or the session has ended. For what stays open; it costs nothing
    /// but once in a few minutes.
    pub async fn is_still_valid(&self) -> bool {
        // A cluster that does not answer has not said no.
        let _ = self.login.prove(self.cluster.proof_lasts).await;
        !self.login.is_refused() && self.session.as_ref().is_none_or(|it| it.strong_count() > 0)
    }

    /// Room for something costly, while the permit is kept.
    ///
    /// # Errors
    /// 429 where this user, or all together, have too many of the kind.
    pub fn permit(&self, kind: Costly) -> Result<Permit, Refusal> {
        self.take(Counted::Open(kind), 1)
    }

    /// Room for bytes that stay in memory for this user, while the permit is kept.
    ///
    /// # Errors
    /// 429 where they are many, and this user or all together hold too many already.
    pub fn hold(&self, bytes: usize) -> Result<Permit, Refusal> {
        self.take(Counted::Held, bytes)
    }

    pub(crate) fn take(&self, kind: Counted, amount: usize) -> Result<Permit, Refusal> {
        self.cluster.inner.permits.take(kind, self.name(), amount)
    }

    pub(crate) async fn of(parts: &Parts) -> Result<User, Refusal> {
        if let Some(user) = parts.extensions.get::<User>() {
            return Ok(user.clone());
        }
        let arrival = Arrival::of(parts)?;
        let user = User::shown(parts, arrival).await?;
        arrival.place.belongs_to(&user);
        if let Some(share) = parts.extensions.get::<Arc<Share>>()
            && arrival.cluster.needs_sign_in()
        {
            share.sender.get_or_init(|| user.clone());
        }
        Ok(user)
    }

    async fn shown(parts: &Parts, arrival: &Arrival) -> Result<User, Refusal> {
        let cluster = arrival.cluster.clone();
        let service = parts.extensions.get().copied().unwrap_or(Service::Console);
        let shown = parts.headers.get(AUTHORIZATION);
        if shown.is_none()
            && let Some(session) = arrival.session(&parts.headers)
        {
            session.login.prove(cluster.proof_lasts).await?;
            let held = Some(Arc::downgrade(&session));
            return Ok(User::new(cluster, session.login.clone(), service, held));
        }
        let credentials = shown.and_then(|it| credentials(it.to_str().ok()?));
        let credentials = credentials.unwrap_or(Credentials::None);
        let login = cluster.log_in(&credentials, Some(arrival.client(parts))).await?;
        Ok(User::new(cluster, login, service, None))
    }
}

fn credentials(authorization: &str) -> Option<Credentials> {
    let (scheme, rest) = authorization.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Credentials::Token(rest.trim().to_owned()));
    }
    let both = STANDARD.decode(rest.trim()).ok();
    let both = both.filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    // Python's `requests` and other libraries send Latin-1, whatever the challenge asks for.
    let both = String::from_utf8(both)
        .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
    let (user, password) = both.split_once(':')?;
    Some(Credentials::Password {
        user: user.to_owned(),
        password: password.to_owned(),
    })
}

impl<S: Sync> FromRequestParts<S> for User {
    type Rejection = Refusal;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<User, Refusal> {
        Box::pin(User::of(parts)).await
    }
}

impl fmt::Debug for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("User").field(&self.name()).finish()
    }
}
