//! An `http` or `https` URL without credentials.

use std::fmt;
use std::net::IpAddr;

use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use rustls::pki_types::ServerName;
use ureq::http::Uri;

/// Characters that RFC 3986 forbids and servers send unescaped anyway.
const FORBIDDEN: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'^')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// An `http` or `https` URL. `Debug` shows only its origin, because a path or a query may hold a secret.
#[derive(Clone)]
pub struct Url {
    uri: Uri,
    port: u16,
}

impl Url {
    /// `None` if it is malformed, or has another scheme or a user name. A fragment is dropped.
    pub fn parse(text: &str) -> Option<Url> {
        let uri: Uri = text.parse().ok().filter(|_| text.is_ascii())?;
        let default_port = match uri.scheme_str()? {
            "http" => 80,
            "https" => 443,
            _ => return None,
        };
        // `Uri` takes an invalid port for a missing one.
        let port = match uri.authority()?.as_str().strip_prefix(uri.host()?)? {
            "" => default_port,
            rest => rest.strip_prefix(':')?.parse().ok()?,
        };
        let url = Url { uri, port };
        let has_host = match url.is_https() {
            true => ServerName::try_from(url.host()).is_ok(),
            false => !url.host().is_empty(),
        };
        has_host.then_some(url)
    }

    /// Whether the scheme is `https`.
    pub fn is_https(&self) -> bool {
        self.uri.scheme_str() == Some("https")
    }

    /// The host name, or the IP address without brackets.
    pub fn host(&self) -> &str {
        bare_host(&self.uri)
    }

    /// The given port, or the scheme's default.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// `host:port`.
    pub fn address(&self) -> String {
        format!("{}:{}", self.uri.host().unwrap_or_default(), self.port)
    }

    /// The path, at least `/`, and the query.
    pub fn target(&self) -> String {
        match self.uri.query() {
            Some(query) => format!("{}?{query}", self.uri.path()),
            None => self.uri.path().to_owned(),
        }
    }

    /// Whether the host is `localhost` or a loopback address. No name is resolved.
    pub fn is_loopback(&self) -> bool {
        self.host().eq_ignore_ascii_case("localhost") || self.ip().is_some_and(|it| it.is_loopback())
    }

    pub(crate) fn ip(&self) -> Option<IpAddr> {
        self.host().parse().ok().map(|it: IpAddr| it.to_canonical())
    }

    /// `scheme://host:port`, in lower case.
    pub(crate) fn origin(&self) -> String {
        format!(
            "{}://{}",
            self.uri.scheme_str().unwrap_or_default(),
            self.address()
        )
        .to_ascii_lowercase()
    }

    pub(crate) fn uri(&self) -> &Uri {
        &self.uri
    }

    pub(crate) fn with_target(&self, target: &str) -> Option<Url> {
        let mut parts = self.uri.clone().into_parts();
        parts.path_and_query = Some(target.parse().ok()?);
        Some(Url {
            uri: Uri::from_parts(parts).ok()?,
            port: self.port,
        })
    }

    /// Resolves a `Location` header (RFC 3986, section 5).
    pub(crate) fn join(&self, location: &[u8]) -> Option<Url> {
        let escaped = |bytes: &[u8]| percent_encode(bytes, FORBIDDEN).to_string();
        let base = fluent_uri::Uri::parse(escaped(self.uri.to_string().as_bytes())).ok()?;
        let reference = fluent_uri::UriRef::parse(escaped(location)).ok()?;
        Url::parse(reference.resolve_against(&base).ok()?.as_str())
    }
}

pub(crate) fn bare_host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.origin())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_a_web_scheme_a_host_a_valid_port_and_no_user() {
        let parsed = |text| Url::parse(text).map(|it| it.origin() + &it.target());
        assert_eq!(parsed("HTTPS://Host?a=b#c").unwrap(), "https://host:443/?a=b");
        assert_eq!(parsed("http://[::1]:9/a").unwrap(), "http://[::1]:9/a");
        for text in [
            "h:1",
            "ftp://h",
            "http://:1",
            "http://h:x",
            "http://h:65536",
            "http://h:1@h",
            "http://h/a b",
        ] {
            assert_eq!(parsed(text), None, "{text}");
        }
    }
}
