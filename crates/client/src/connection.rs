//! One connection to one broker, in the client's words: its settings, its errors. How requests travel is
//! `transport::RequestConnection`'s matter.

use std::time::Duration;

use transport::{OpenOptions, RequestConnection, RequestError, Versions};
use wire::Request;

use crate::config::ClientConfig;
use crate::error::{BrokerError, ClientError};

/// A handle to a connection. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Connection(RequestConnection);

impl Connection {
    /// Connects to `host:port` and asks which versions are served.
    pub(crate) async fn open(address: &str, config: &ClientConfig) -> Result<Connection, ClientError> {
        let options = OpenOptions {
            client_id: config.client_id.clone(),
            connection_setup_timeout: config.connection_setup_timeout,
            request_timeout: config.request_timeout,
            ..OpenOptions::default()
        };
        Ok(Connection(RequestConnection::open(address, &options).await?))
    }

    /// Whether it can still be used.
    pub(crate) fn is_open(&self) -> bool {
        self.0.is_open()
    }

    /// What the broker serves.
    pub(crate) fn versions(&self) -> &Versions {
        self.0.versions()
    }

    /// The version of an API that both sides speak; an error when there is none.
    pub(crate) fn version<R: Request>(&self) -> Result<i16, ClientError> {
        Ok(self.0.version::<R>()?)
    }

    /// Sends a request at the best common version and waits for its answer.
    pub(crate) async fn call<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        Ok(self.0.call(request, timeout).await?)
    }

    /// Sends a request at a version that [`Connection::version`] gave, or a lower one.
    pub(crate) async fn call_at<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        Ok(self.0.call_at(request, version, timeout).await?)
    }

    /// Sends a request; the future is its answer. Requests leave in the order of these calls.
    pub(crate) async fn start<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<impl Future<Output = Result<R::Response, ClientError>> + Send + use<R>, ClientError> {
        let answer = self.0.start(request, version, timeout).await?;
        Ok(async move { Ok(answer.await?) })
    }

    /// Sends a request that the broker does not answer.
    pub(crate) async fn cast<R: Request>(&self, request: &R, version: i16) -> Result<(), ClientError> {
        Ok(self.0.cast(request, version).await?)
    }
}

impl From<RequestError> for ClientError {
    fn from(error: RequestError) -> ClientError {
        match error {
            RequestError::Disconnected { address, reason } => ClientError::Disconnected { address, reason },
            RequestError::TimedOut { api, address, after } => ClientError::TimedOut {
                what: format!("{api} at {address}").into(),
                after,
            },
            RequestError::UnsupportedApi { address, api } => ClientError::UnsupportedApi { address, api },
            RequestError::Refused { address, code } => ClientError::broker(
                format!("asking {address} what it serves"),
                BrokerError::from(code),
            ),
            RequestError::Malformed { api, error } => ClientError::malformed(api, &error),
            RequestError::Unencodable { api, error } => ClientError::Unencodable { api, error },
        }
    }
}
