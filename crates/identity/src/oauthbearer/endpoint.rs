//! Where keys and tokens come from: a file, or one request by HTTP. No redirect is followed, and no proxy asked.

use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};

use crate::settings::{SettingError, Settings, millis, property, wrong};
use crate::system::{BYTES_MAX, Call};

/// Whom to trust for `https:`, or the problem in words. It is called only where a URL needs it.
pub type Https<'a> = &'a dyn Fn() -> Result<Arc<ClientConfig>, String>;

const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

pub(super) enum Endpoint {
    File(PathBuf),
    Web(Web),
}

pub(super) struct Web {
    /// Host, and port if the URL has one.
    authority: String,
    address: String,
    target: String,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    to_connect: Duration,
    to_talk: Duration,
}

pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: Vec<u8>,
}

impl Endpoint {
    /// No error repeats the URL: it may hold a password.
    pub(super) fn read(
        key: &str,
        url: &str,
        settings: Settings<'_>,
        https: Https<'_>,
    ) -> Result<Endpoint, SettingError> {
        let allowed = property(settings, ALLOWED_URLS);
        let is_listed = allowed.map(|all| all.split(',').any(|it| it.trim() == url));
        if is_listed == Some(false) {
            return Err(wrong(
                key,
                format!("the URL is not among those of {ALLOWED_URLS}"),
            ));
        }
        let malformed = || {
            wrong(
                key,
                "must be https://host[:port]/path or file:/path, without user and password",
            )
        };
        let (scheme, rest) = url.split_once(':').ok_or_else(malformed)?;
        let port = match scheme.to_ascii_lowercase().as_str() {
            "file" => {
                let path = rest.strip_prefix("//").unwrap_or(rest);
                return path
                    .starts_with('/')
                    .then(|| Endpoint::File(path.into()))
                    .ok_or_else(malformed);
            }
            "https" => 443,
            "http" => 80,
            _ => return Err(malformed()),
        };
        let rest = rest
            .strip_prefix("//")
            .filter(|it| it.bytes().all(|byte| byte.is_ascii_graphic()));
        let rest = rest.and_then(|it| it.split('#').next()).ok_or_else(malformed)?;
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (host, address) = match authority.rsplit_once(':') {
            Some((host, port)) if port.parse::<u16>().is_ok() => (host, authority.to_owned()),
            _ => (authority, format!("{authority}:{port}")),
        };
        let host = host.trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(|_| malformed())?;
        let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback());
        let tls = match port {
            443 => Some((https().map_err(|problem| wrong(key, problem))?, name)),
            _ if is_loopback || is_listed.is_some() => None,
            _ => {
                let problem = format!(
                    "whoever is on the way can read and change plain http; use https, or put -D{ALLOWED_URLS}=URL into KAFKA_OPTS"
                );
                return Err(wrong(key, problem));
            }
        };
        Ok(Endpoint::Web(Web {
            authority: authority.to_owned(),
            address,
            target: format!("/{}", target.strip_prefix('/').unwrap_or(target)),
            tls,
            to_connect: millis(settings, "sasl.login.connect.timeout.ms", 10_000)?,
            to_talk: millis(settings, "sasl.login.read.timeout.ms", 10_000)?,
        }))
    }
}

impl Web {
    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Each of `headers` ends with its line.
    pub(super) fn ask(&self, method: &str, headers: &str, body: &str) -> Result<Answer, String> {
        let Web {
            authority, target, ..
        } = self;
        let request = format!(
            "{method} {target} HTTP/1.1\r\nHost: {authority}\r\nUser-Agent: gracchus\r\n\
             Accept: application/json\r\nConnection: close\r\n{headers}\r\n{body}"
        );
        let ask = || {
            let call = Call::open(&self.address, self.to_connect, self.to_talk)?;
            let Some((config, name)) = &self.tls else {
                return talk(call, &request);
            };
            let tls = ClientConnection::new(Arc::clone(config), name.clone()).map_err(io::Error::other)?;
            talk(StreamOwned::new(tls, call), &request)
        };
        ask().map_err(|error| format!("no answer from {}: {error}", self.address))
    }
}

fn talk(mut stream: impl Read + Write, request: &str) -> io::Result<Answer> {
    stream.write_all(request.as_bytes())?;
    stream.flush()?;
    let (mut bytes, mut buffer) = (Vec::new(), [0; 16_384]);
    loop {
        let count = match stream.read(&mut buffer) {
            // Many end TLS without saying so. JSON that was cut short does not parse.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            other => other?,
        };
        bytes.extend_from_slice(&buffer[..count]);
        if bytes.len() > BYTES_MAX {
            return Err(io::Error::other("it sends more than 1 MiB"));
        }
        match answer(&bytes, count == 0)? {
            Some(answer) => return Ok(answer),
            None if count == 0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            None => {}
        }
    }
}

fn not_http<E>(_: E) -> io::Error {
    io::Error::other("it does not speak HTTP")
}

/// `None` while some of it is missing.
fn answer(bytes: &[u8], has_ended: bool) -> io::Result<Option<Answer>> {
    let mut headers = [httparse::EMPTY_HEADER; 100];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(length) = head.parse(bytes).map_err(not_http)? else {
        return Ok(None);
    };
    let header = |name: &str| head.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name));
    let rest = &bytes[length..];
    let body = if header("transfer-encoding").is_some() {
        chunks(rest)?
    } else if let Some(length) = header("content-length") {
        let length = String::from_utf8_lossy(length.value)
            .trim()
            .parse::<usize>()
            .map_err(not_http)?;
        rest.get(..length).map(<[u8]>::to_vec)
    } else {
        has_ended.then(|| rest.to_vec())
    };
    Ok(head.code.zip(body).map(|(status, body)| Answer { status, body }))
}

fn chunks(mut rest: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let httparse::Status::Complete((start, size)) =
        httparse::parse_chunk_size(rest).map_err(not_http)?
    {
        if size == 0 {
            return Ok(Some(body));
        }
        let split = rest[start..].split_at_checked(usize::try_from(size).map_err(not_http)?);
        let Some((chunk, [b'\r', b'\n', after @ ..])) = split else {
            break;
        };
        body.extend_from_slice(chunk);
        rest = after;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_counts_when_it_is_whole() {
        let sized = "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nabcd";
        let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n3;x\r\nbcd\r\n0\r\n";
        let body = |text: &str, has_ended| answer(text.as_bytes(), has_ended).unwrap().map(|it| it.body);
        for whole in [sized, chunked] {
            assert_eq!(body(whole, false).unwrap(), b"abcd");
            assert!((0..whole.len()).all(|end| body(&whole[..end], true).is_none()));
        }
        assert_eq!(body("HTTP/1.0 200 OK\r\n\r\nab", false), None);
        assert_eq!(body("HTTP/1.0 200 OK\r\n\r\nab", true).unwrap(), b"ab");
        assert_eq!(chunks(b"ffffffffffffffff\r\na").unwrap_or_default(), None);
    }
}
