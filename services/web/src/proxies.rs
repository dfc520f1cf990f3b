//! The address of a client behind reverse proxies. Only what a trusted proxy added to a request is believed.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use axum::http::HeaderMap;
use model::acl::Host;

/// The IP address or CIDR range of a reverse proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustedProxy(Host);

impl FromStr for TrustedProxy {
    type Err = String;

    fn from_str(text: &str) -> Result<TrustedProxy, String> {
        match Host::of(text.trim()) {
            network @ Host::Network(..) => Ok(TrustedProxy(network)),
            _ => Err(format!(
                "`{text}` is not an IP address or a CIDR range such as 10.0.0.0/24"
            )),
        }
    }
}

/// The nearest address in the chain of a request that is not a trusted proxy's.
pub(crate) fn client_address(trusted: &[TrustedProxy], peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let by_header = |name: &str, parse: fn(&str) -> Option<IpAddr>| {
        // Proxies append, so the list is read backwards: its beginning is the client's own claim.
        let lines = headers.get_all(name).iter().rev();
        let mut hops = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut client = None;
        while trusted
            .iter()
            .any(|proxy| proxy.0.contains(client.unwrap_or(peer)))
            && let Some(address) = hops.next().and_then(|hop| parse(str::from_utf8(hop).ok()?))
        {
            client = Some(address);
        }
        headers.contains_key(name).then(|| client.unwrap_or(peer))
    };
    match (
        by_header("forwarded", forwarded_for),
        by_header("x-forwarded-for", address),
    ) {
        // A proxy that sets one header passes the other on from the client, and it is not known which is which.
        (Some(one), Some(other)) if one != other => peer,
        (one, other) => one.or(other).unwrap_or(peer),
    }
}

/// The `for` parameter of an element of `Forwarded` (RFC 7239).
fn forwarded_for(element: &str) -> Option<IpAddr> {
    let mut pairs = element.split(';').filter_map(|pair| pair.split_once('='));
    address(pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case("for"))?.1)
}

fn address(node: &str) -> Option<IpAddr> {
    let node = node.trim().trim_matches('"');
    let with_port = node.parse().map(|it: SocketAddr| it.ip());
    let address = with_port.or_else(|_| node.trim_matches(['[', ']']).parse());
    Some(address.ok()?.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hops_that_trusted_proxies_added_are_believed() {
        let trusted = ["10.0.0.0/24".parse().unwrap()];
        for (lines, client) in [
            ("", "10.0.0.1"),
            (
                "x-forwarded-for: 192.0.2.9, é, 192.0.2.1:80, 10.0.0.2",
                "192.0.2.1",
            ),
            (
                "x-forwarded-for: 192.0.2.9\nx-forwarded-for: 2001:db8::1",
                "2001:db8::1",
            ),
            ("x-forwarded-for: 192.0.2.9, unknown", "10.0.0.1"),
            (
                "forwarded: for=\"192.0.2.9, proto=https;For=\"[2001:db8::1]:80\"",
                "2001:db8::1",
            ),
            (
                "forwarded: for=192.0.2.1\nx-forwarded-for: 192.0.2.1",
                "192.0.2.1",
            ),
            ("forwarded: for=192.0.2.9\nx-forwarded-for: 192.0.2.1", "10.0.0.1"),
            ("forwarded: for=_hidden\nx-forwarded-for: 192.0.2.9", "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in lines.lines().filter_map(|line| line.split_once(": ")) {
                headers.append(name, value.as_bytes().try_into().unwrap());
            }
            let from = |peer: &str| client_address(&trusted, peer.parse().unwrap(), &headers).to_string();
            assert_eq!(
                [from("10.0.0.1"), from("10.0.1.1")],
                [client, "10.0.1.1"],
                "{lines}"
            );
        }
    }
}
