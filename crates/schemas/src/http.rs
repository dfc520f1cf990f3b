//! One request by HTTP to one of several URLs, with the whole thread. No redirect is followed, no proxy asked, no
//! connection kept: requests are rare. No error repeats a URL, which may hold a password.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use transport::tls::Connector;
use transport::tls::rustls::pki_types::ServerName;
use transport::tls::rustls::{ClientConfig, ClientConnection, StreamOwned};

use crate::config::RegistryConfig;
use crate::error::RegistryError;

/// The most that is read of an answer.
const ANSWER_MAX: u64 = 8 << 20;
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

pub(crate) struct Request<'a> {
    pub(crate) method: &'static str,
    /// With its query, escaped.
    pub(crate) path: &'a str,
    pub(crate) body: &'a str,
}

pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

struct Endpoint {
    address: String,
    /// What every path begins with.
    prefix: String,
    /// Each with the end of its line.
    headers: String,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
}

pub(crate) struct Http {
    endpoints: Vec<Endpoint>,
    /// The one that answered last.
    preferred: AtomicUsize,
}

fn wrong(problem: impl Into<String>) -> RegistryError {
    RegistryError::Config(problem.into())
}

impl Http {
    pub(crate) fn new(config: &RegistryConfig) -> Result<Http, RegistryError> {
        if !["", "URL", "USER_INFO"].contains(&config.basic_auth_credentials_source.as_str()) {
            return Err(wrong("basic.auth.credentials.source must be URL or USER_INFO"));
        }
        if !["", "STATIC_TOKEN"].contains(&config.bearer_auth_credentials_source.as_str()) {
            return Err(wrong("bearer.auth.credentials.source must be STATIC_TOKEN"));
        }
        let urls = config.url.split(',').map(|url| Endpoint::new(url.trim(), config));
        Ok(Http {
            endpoints: urls.collect::<Result<_, _>>()?,
            preferred: AtomicUsize::new(0),
        })
    }

    /// The first answer that is not a failure of the server itself.
    pub(crate) fn ask(
        &self,
        request: &Request<'_>,
        config: &RegistryConfig,
        deadline: Instant,
    ) -> Result<Answer, RegistryError> {
        let (count, first) = (self.endpoints.len(), self.preferred.load(Ordering::Relaxed));
        let mut retries = config.max_retries;
        loop {
            let mut failures = Vec::new();
            for tried in 0..count {
                let index = (first + tried) % count;
                let endpoint = &self.endpoints[index];
                // One that is silent must leave time for the others.
                let share = left_until(deadline).div_f64((count - tried) as f64);
                let failure = match endpoint.ask(request, config, Instant::now() + share) {
                    Ok(Answer {
                        status: status @ (408 | 429 | 500..),
                        body,
                    }) => {
                        format!("status {status} {}", excerpt(&body))
                    }
                    Ok(answer) => {
                        self.preferred.store(index, Ordering::Relaxed);
                        return Ok(answer);
                    }
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => "timed out".to_owned(),
                    Err(error) => error.to_string(),
                };
                tracing::debug!(
                    address = endpoint.address,
                    failure,
                    "a schema registry does not answer"
                );
                failures.push(format!("{}: {failure}", endpoint.address));
            }
            if retries == 0 || left_until(deadline) <= config.retries_wait {
                return Err(RegistryError::Unavailable(failures.join("; ")));
            }
            retries -= 1;
            std::thread::sleep(config.retries_wait);
        }
    }
}

impl Endpoint {
    fn new(url: &str, config: &RegistryConfig) -> Result<Endpoint, RegistryError> {
        let malformed = || {
            wrong(
                "schema.registry.url must be http[s]://host[:port][/path], several separated by commas, or mock://NAME",
            )
        };
        let (scheme, rest) = url.split_once("://").ok_or_else(malformed)?;
        let usual_port = match scheme.to_ascii_lowercase().as_str() {
            "http" => 80,
            "https" => 443,
            _ => return Err(malformed()),
        };
        if !rest
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte))
        {
            return Err(malformed());
        }
        let (authority, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        // A password with a bare `/` would be taken for host and path, be sent there, and be shown in errors.
        if prefix.contains('@') {
            return Err(wrong(
                "in schema.registry.url, write `/` in a password as %2F and `@` in a path as %40",
            ));
        }
        let (user, authority) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => (host, port.parse::<u16>().map_err(|_| malformed())?),
            None => (authority, usual_port),
        };
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(|_| malformed())?;
        let tls = (usual_port == 443).then(|| {
            let mut given = config.ssl.iter();
            given.try_for_each(|(key, value)| transport::keys::check(key, value))?;
            Connector::read(&|key| config.ssl.get(key).cloned())
        });
        let tls = tls
            .transpose()
            .map_err(|error| wrong(format!("for the schema registry: {error}")))?;
        Ok(Endpoint {
            address: format!("{host}:{port}"),
            prefix: prefix.trim_end_matches('/').to_owned(),
            headers: headers(authority, &unescape(user), config)?,
            tls: tls.map(|connector| (connector.client_config(), name)),
        })
    }

    fn ask(&self, request: &Request<'_>, config: &RegistryConfig, deadline: Instant) -> io::Result<Answer> {
        let stream = self.connect(config.connect_timeout, deadline)?;
        stream.set_nodelay(true)?;
        let deadline = Instant::now() + left_until(deadline).min(config.read_timeout);
        let (socket, Request { method, path, body }) = (Timed { stream, deadline }, request);
        let (prefix, headers, length) = (&self.prefix, &self.headers, body.len());
        let text =
            format!("{method} {prefix}{path} HTTP/1.1\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
        let Some((tls, name)) = &self.tls else {
            return talk(socket, &text);
        };
        let session = ClientConnection::new(tls.clone(), name.clone()).map_err(io::Error::other)?;
        talk(StreamOwned::new(session, socket), &text)
    }

    fn connect(&self, timeout: Duration, deadline: Instant) -> io::Result<TcpStream> {
        let addresses: Vec<_> = self.address.to_socket_addrs()?.collect();
        let mut last = io::ErrorKind::TimedOut.into();
        for (tried, address) in addresses.iter().enumerate() {
            let share = left_until(deadline)
                .div_f64((addresses.len() - tried) as f64)
                .min(timeout);
            if share.is_zero() {
                break;
            }
            match TcpStream::connect_timeout(address, share) {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

fn headers(host: &str, user_of_url: &str, config: &RegistryConfig) -> Result<String, RegistryError> {
    let user = if user_of_url.is_empty() {
        &config.basic_auth_user_info
    } else {
        user_of_url
    };
    let authorization = match (user, config.bearer_auth_token.as_str()) {
        ("", "") => String::new(),
        (user, "") => format!("Basic {}", STANDARD.encode(user)),
        ("", token) => format!("Bearer {token}"),
        _ => return Err(wrong("give a user and a password or bearer.auth.token, not both")),
    };
    let all = [
        ("Host", host),
        ("User-Agent", "gracchus"),
        (
            "Accept",
            "application/vnd.schemaregistry.v1+json, application/json",
        ),
        ("Content-Type", MEDIA_TYPE),
        ("Connection", "close"),
        ("Authorization", &authorization),
        ("target-sr-cluster", &config.bearer_auth_logical_cluster),
        ("Confluent-Identity-Pool-Id", &config.bearer_auth_identity_pool_id),
    ];
    if all.iter().any(|(_, value)| value.contains(char::is_control)) {
        return Err(wrong("the settings of bearer.auth must be one line each"));
    }
    let given = all.iter().filter(|(_, value)| !value.is_empty());
    Ok(given
        .map(|(name, value)| format!("{name}: {value}\r\n"))
        .collect())
}

fn left_until(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

/// A socket that ends at a deadline, however the other side drips.
struct Timed {
    stream: TcpStream,
    deadline: Instant,
}

impl Timed {
    fn left(&self) -> io::Result<Option<Duration>> {
        match left_until(self.deadline) {
            Duration::ZERO => Err(io::ErrorKind::TimedOut.into()),
            left => Ok(Some(left)),
        }
    }
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(self.left()?)?;
        self.stream.read(buffer)
    }
}

impl Write for Timed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(self.left()?)?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn talk(mut stream: impl Read + Write, request: &str) -> io::Result<Answer> {
    stream.write_all(request.as_bytes())?;
    stream.flush()?;
    let mut reader = BufReader::new(stream.take(ANSWER_MAX));
    let answer = read_answer(&mut reader);
    if reader.get_ref().limit() == 0 {
        return Err(io::Error::other("its answer has more than 8 MiB"));
    }
    answer
}

fn not_http<E>(_: E) -> io::Error {
    io::Error::other("it does not answer in HTTP; check the scheme and the port")
}

fn read_line(reader: &mut impl BufRead, into: &mut Vec<u8>) -> io::Result<usize> {
    match reader.read_until(b'\n', into)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        length => Ok(length),
    }
}

fn read_exactly(reader: &mut impl BufRead, length: u64, into: &mut Vec<u8>) -> io::Result<()> {
    if reader.take(length).read_to_end(into)? as u64 == length {
        return Ok(());
    }
    Err(io::ErrorKind::UnexpectedEof.into())
}

fn read_answer(reader: &mut impl BufRead) -> io::Result<Answer> {
    loop {
        let (mut lines, mut body) = (Vec::new(), Vec::new());
        while read_line(reader, &mut lines)? > 2 && lines.starts_with(b"HTTP/") {}
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let mut head = httparse::Response::new(&mut headers);
        head.parse(&lines).map_err(not_http)?;
        let status = head.code.ok_or_else(|| not_http(()))?;
        let header = |name: &str| head.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name));
        if status < 200 {
            continue;
        } else if header("transfer-encoding").is_some() {
            read_chunks(reader, &mut body)?;
        } else if let Some(length) = header("content-length") {
            let length = String::from_utf8_lossy(length.value)
                .trim()
                .parse()
                .map_err(not_http)?;
            read_exactly(reader, length, &mut body)?;
        } else if let Err(error) = reader.read_to_end(&mut body)
            // Many end TLS without saying so. JSON that was cut short does not parse.
            && error.kind() != io::ErrorKind::UnexpectedEof
        {
            return Err(error);
        }
        return Ok(Answer { status, body });
    }
}

fn read_chunks(reader: &mut impl BufRead, body: &mut Vec<u8>) -> io::Result<()> {
    loop {
        let mut line = Vec::new();
        read_line(reader, &mut line)?;
        match httparse::parse_chunk_size(&line).map_err(not_http)? {
            httparse::Status::Complete((_, 0)) => return Ok(()),
            httparse::Status::Complete((_, size)) => read_exactly(reader, size, body)?,
            httparse::Status::Partial => return Err(not_http(())),
        }
        read_line(reader, &mut line)?;
    }
}

/// The beginning of what a server said, fit for one line of an error.
pub(crate) fn excerpt(said: &[u8]) -> String {
    String::from_utf8_lossy(&said[..said.len().min(1000)]).replace(char::is_control, " ")
}

/// A text as one segment of a path.
pub(crate) fn escape(text: &str) -> String {
    let escaped = text.bytes().map(|byte| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    });
    escaped.collect()
}

pub(crate) fn unescape(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        let split = piece.split_at_checked(2);
        let read = split.and_then(|(digits, rest)| Some((u8::from_str_radix(digits, 16).ok()?, rest)));
        let (byte, rest) = read.unwrap_or((b'%', piece));
        bytes.push(byte);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_trust_store_key_is_refused() {
        let mut config = RegistryConfig::default();
        config
            .set("schema.registry.ssl.truststore.locaton", "ca.pem")
            .unwrap();
        let refused = Endpoint::new("https://localhost:1", &config).err().unwrap();
        assert!(
            refused.to_string().contains("ssl.truststore.locaton"),
            "{refused}"
        );
    }
}
