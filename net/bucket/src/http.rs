//! The HTTP client under `object_store`: hyper and rustls, which the binary has anyway. Its own would add reqwest and aws-lc.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use http::Uri;
use http_body_util::BodyExt;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector as Tcp};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tower::{Service, ServiceExt};

use crate::config::{Cloud, ConfigError, Credentials, Provider, TRUST_STORE, wrong};

/// Leaves time to try another address of the host.
const CONNECT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);
/// S3 closes an idle connection after about 20 seconds.
const IDLE: std::time::Duration = std::time::Duration::from_secs(15);
/// One size for all read buffers: the allocator keeps pages for each size that it has seen.
const READ_BYTES: usize = 256 << 10;

/// Serves every client that the library asks for from one connection pool.
#[derive(Clone, Debug)]
pub(crate) struct Connector(Client<Dialer, HttpRequestBody>);

impl Connector {
    pub(crate) fn new(cloud: &Cloud) -> Result<Connector, ConfigError> {
        // A machine without certificate authorities can still use a store over plain HTTP.
        let asks_for_tokens =
            cloud.credentials == Credentials::WebIdentity || cloud.provider == Provider::Gcs;
        let needs_tls = asks_for_tokens || cloud.endpoint.as_ref().is_none_or(|it| it.starts_with("https:"));
        let trusted = || {
            transport::tls::Connector::read(&|key| {
                cloud
                    .trust_store
                    .clone()
                    .filter(|_| key == "ssl.truststore.location")
            })
        };
        let tls = needs_tls
            .then(trusted)
            .transpose()
            .map_err(|error| wrong(TRUST_STORE, error.to_string()))?;
        let mut tcp = Tcp::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let dialer = Dialer {
            tcp,
            tls: tls.map(|it| it.client_config()),
        };
        let mut builder = Client::builder(TokioExecutor::new());
        Ok(Connector(
            builder
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE)
                .http1_read_buf_exact_size(READ_BYTES)
                .build(dialer),
        ))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self
            .0
            .request(request)
            .await
            .map_err(|error| match error.is_connect() {
                true => HttpError::new(HttpErrorKind::Connect, error),
                // Stores close idle connections, and MinIO some after a refusal. The library repeats a conditional write only after
                // this kind, and that is safe: one that was applied conflicts with itself.
                false => HttpError::new(HttpErrorKind::Request, error),
            })?;
        let interrupted = |error| HttpError::new(HttpErrorKind::Interrupted, error);
        Ok(response.map(|body| HttpResponseBody::new(body.map_err(interrupted))))
    }
}

#[derive(Clone, Debug)]
struct Dialer {
    tcp: Tcp,
    tls: Option<Arc<rustls::ClientConfig>>,
}

impl Service<Uri> for Dialer {
    type Response = Stream;
    type Error = Box<dyn std::error::Error + Send + Sync>;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let Dialer { tcp, tls } = self.clone();
        Box::pin(async move {
            let socket = tcp.oneshot(uri.clone()).await?;
            if uri.scheme_str() != Some("https") {
                return Ok(Stream(Box::new(socket)));
            }
            let name =
                ServerName::try_from(uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned())?;
            let tls = TlsConnector::from(tls.ok_or("TLS is not configured")?);
            Ok(Stream(Box::new(TokioIo::new(
                tls.connect(name, socket.into_inner()).await?,
            ))))
        })
    }
}

trait Io: Read + Write + Send + Unpin {}

impl<T: Read + Write + Send + Unpin> Io for T {}

/// A connection with or without TLS.
struct Stream(Box<dyn Io>);

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0).poll_read(context, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.0).poll_write(context, bytes)
    }

    // Without vectored writes hyper copies every body into its own buffer.
    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.0).poll_write_vectored(context, slices)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0).poll_shutdown(context)
    }
}
