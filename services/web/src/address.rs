//! Where services are served, and the socket for it.

use std::fmt;
use std::net::{IpAddr, TcpListener};
use std::str::FromStr;

use transport::listen_url::parse_listen_url;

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
        let (has_tls, host, port) =
            parse_listen_url(text).ok_or_else(|| StartError::Address(text.to_owned()))?;
        Ok(Address { has_tls, host, port })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_scheme_a_host_and_a_port_and_nothing_else() {
        for (text, address) in [
            (" LocalHost:80 ", "http://localhost:80"),
            ("HTTPS://:0/", "https://0.0.0.0:0"),
            ("[::]:1", "http://[::]:1"),
            ("http://::1:1", "http://[::1]:1"),
        ] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), address);
        }
        for text in [
            "a",
            "a:65536",
            "ftp://a:1",
            "a:1/b",
            "a/b:1",
            "u@a:1",
            "a b:1",
            "[::1:1",
            "http://a:1,http://b:2",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
