//! One connection to one broker, in the client's words: its settings, its errors. How requests travel is
//! `transport::RequestConnection`'s matter.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};
use transport::{OpenOptions, RequestConnection, RequestError, Versions};
use wire::Request;
use wire::messages::sasl_handshake::SaslHandshakeRequest;

use crate::error::{BrokerError, ClientError};
use crate::wanted;

/// A call whose type and size nobody else has to know: it is compiled once, here, and not into every future that awaits it.
pub(crate) type Boxed<'a, T> = Pin<Box<dyn Future<Output = Result<T, ClientError>> + Send + 'a>>;

/// The longest that a quota holds a request back here, whatever a broker asks for.
const THROTTLE_MAX: Duration = Duration::from_secs(60);

/// A handle to a connection. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    requests: RequestConnection,
    options: Arc<OpenOptions>,
    /// Whether a call was answered: the listener wants nothing more of this client.
    is_admitted: Arc<AtomicBool>,
    /// Held by every handle and every answer that is awaited.
    pace: Arc<Mutex<Pace>>,
}

#[derive(Debug)]
struct Pace {
    last_request: Instant,
    throttled_until: Instant,
}

impl Connection {
    /// Connects to `host:port`, asks which versions are served, and logs in.
    pub(crate) fn open<'a>(address: &'a str, options: &'a Arc<OpenOptions>) -> Boxed<'a, Connection> {
        Box::pin(async move {
            match RequestConnection::open(address, options).await {
                Ok(requests) => Ok(Connection {
                    requests,
                    options: options.clone(),
                    is_admitted: Arc::default(),
                    pace: Arc::new(Mutex::new(Pace {
                        last_request: Instant::now(),
                        throttled_until: Instant::now(),
                    })),
                }),
                Err(error) if options.security.tls.is_none() && has_hung_up(&error) => {
                    Err(wanted::tls(address).await.unwrap_or_else(|| error.into()))
                }
                Err(error) => Err(error.into()),
            }
        })
    }

    pub(crate) fn address(&self) -> &str {
        self.requests.address()
    }

    /// Whether it can still be used.
    pub(crate) fn is_open(&self) -> bool {
        self.requests.is_open()
    }

    /// Whether nobody else has it, and its last request left so long ago.
    pub(crate) fn is_idle_for(&self, limit: Duration) -> bool {
        Arc::strong_count(&self.pace) == 1 && self.pace.lock().last_request.elapsed() >= limit
    }

    /// Takes the `throttle_time_ms` of an answer. The broker reads nothing for so long (KIP-219): a request that left
    /// meanwhile would spend its timeout on that.
    pub(crate) fn throttle(&self, milliseconds: i32) {
        if let Ok(milliseconds @ 1..) = u64::try_from(milliseconds) {
            let until = Instant::now() + Duration::from_millis(milliseconds).min(THROTTLE_MAX);
            let mut pace = self.pace.lock();
            pace.throttled_until = pace.throttled_until.max(until);
        }
    }

    pub(crate) fn is_throttled(&self) -> bool {
        Instant::now() < self.pace.lock().throttled_until
    }

    /// Waits until a request may leave.
    async fn take_turn(&self) {
        loop {
            let until = {
                let (mut pace, now) = (self.pace.lock(), Instant::now());
                if pace.throttled_until <= now {
                    pace.last_request = now;
                    return;
                }
                pace.throttled_until
            };
            // Boxed, so that every call does not carry the room for it.
            Box::pin(sleep_until(until)).await;
        }
    }

    /// What the broker serves.
    pub(crate) fn versions(&self) -> &Versions {
        self.requests.versions()
    }

    /// The version of an API that both sides speak; an error when there is none.
    pub(crate) fn version<R: Request>(&self) -> Result<i16, ClientError> {
        Ok(self.requests.version::<R>()?)
    }

    /// Sends a request at the best common version and waits for its answer.
    pub(crate) async fn call<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        self.take_turn().await;
        let error = match self.requests.call(request, timeout).await {
            Ok(response) => {
                self.is_admitted.store(true, Ordering::Relaxed);
                return Ok(response);
            }
            Err(error) => error,
        };
        if self.may_lack_a_login() && has_hung_up(&error) {
            // Boxed, so that every call does not carry the room for it.
            let asking = Box::pin(wanted::login(self.requests.address(), &self.options));
            return Err(asking.await.unwrap_or_else(|| error.into()));
        }
        Err(error.into())
    }

    fn may_lack_a_login(&self) -> bool {
        self.options.security.login.is_none()
            && !self.is_admitted.load(Ordering::Relaxed)
            && self.requests.version::<SaslHandshakeRequest>().is_ok()
    }

    /// Sends a request at a version that [`Connection::version`] gave, or a lower one.
    pub(crate) async fn call_at<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        self.take_turn().await;
        Ok(self.requests.call_at(request, version, timeout).await?)
    }

    /// Sends a request; the future is its answer. Requests leave in the order of these calls.
    pub(crate) async fn start<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<impl Future<Output = Result<R::Response, ClientError>> + Send + use<R>, ClientError> {
        self.take_turn().await;
        let answer = self.requests.start(request, version, timeout).await?;
        let pace = self.pace.clone();
        Ok(async move {
            let _in_use = pace;
            Ok(answer.await?)
        })
    }

    /// Sends a request that the broker does not answer.
    pub(crate) async fn cast<R: Request>(&self, request: &R, version: i16) -> Result<(), ClientError> {
        self.take_turn().await;
        Ok(self.requests.cast(request, version).await?)
    }
}

/// Whether somebody was there and ended the connection, in order or by a reset.
fn has_hung_up(error: &RequestError) -> bool {
    matches!(error, RequestError::Disconnected { reason, .. } if reason.contains("peer"))
}

impl From<RequestError> for ClientError {
    fn from(error: RequestError) -> ClientError {
        match error {
            RequestError::Disconnected { address, reason } => ClientError::Disconnected { address, reason },
            RequestError::Authentication { address, reason } => {
                ClientError::Authentication { address, reason }
            }
            RequestError::TimedOut { api, address, after } => ClientError::TimedOut {
                what: format!("{api} at {address}").into(),
                after,
            },
            RequestError::UnsupportedApi { address, api } => ClientError::UnsupportedApi { address, api },
            RequestError::Refused { address, code } => {
                ClientError::broker(format!("ApiVersions at {address}"), BrokerError::from(code))
            }
            RequestError::Malformed { api, error } => ClientError::malformed(api, &error),
            RequestError::Unencodable { api, error } => ClientError::Unencodable { api, error },
        }
    }
}
