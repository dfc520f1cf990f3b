//! Where services are served, and the socket for it.

use std::fmt;
use std::net::{IpAddr, TcpListener};
use std::str::FromStr;

use crate::StartError;

/// `http://localhost:8080`, `https://0.0.0.0:8443`; without a scheme it is `http`, without a host every address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// Whether it is `https`.
    pub has_tls: bool,
    /// A name or an address, without brackets.
    pub host: String,
    /// 0 for any that is free.
    pub port: u16,
}

impl Address {
    /// Whether only this machine reaches it.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
    }
}

impl FromStr for Address {
    type Err = StartError;

    fn from_str(text: &str) -> Result<Address, StartError> {
        let lower = text.trim().to_ascii_lowercase();
        let (scheme, rest) = lower.split_once("://").unwrap_or(("http", &lower));
        let read = rest
            .trim_end_matches('/')
            .rsplit_once(':')
            .and_then(|(host, port)| {
                let host = host.trim_matches(['[', ']']);
                Some(Address {
                    has_tls: scheme == "https",
                    host: if host.is_empty() { "0.0.0.0" } else { host }.to_owned(),
                    port: port.parse().ok()?,
                })
            });
        read.filter(|_| matches!(scheme, "http" | "https"))
            .ok_or_else(|| StartError::Address(text.to_owned()))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, host) = (if self.has_tls { "https" } else { "http" }, &self.host);
        match host.contains(':') {
            true => write!(f, "{scheme}://[{host}]:{}", self.port),
            false => write!(f, "{scheme}://{host}:{}", self.port),
        }
    }
}

/// A port that is taken, and not served yet.
#[derive(Debug)]
pub struct Listener {
    pub(crate) socket: TcpListener,
    address: Address,
}

impl Listener {
    /// Takes the port.
    pub fn bind(address: &Address) -> Result<Listener, StartError> {
        let failed = |cause| StartError::Bind(address.clone(), cause);
        // Loopback whatever a resolver says, and never ::1 because somebody else has the port of 127.0.0.1.
        let host = if address.host == "localhost" {
            "127.0.0.1"
        } else {
            &address.host
        };
        let socket = TcpListener::bind((host, address.port)).map_err(failed)?;
        socket.set_nonblocking(true).map_err(failed)?;
        let port = socket.local_addr().map_err(failed)?.port();
        let address = Address {
            port,
            ..address.clone()
        };
        Ok(Listener { socket, address })
    }

    /// Its address, with the port that it got.
    pub fn address(&self) -> &Address {
        &self.address
    }
}
