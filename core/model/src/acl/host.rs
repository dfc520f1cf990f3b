//! Where a rule holds: everywhere, for one address, or for a network (KIP-1276). No name is ever looked up.

use std::net::IpAddr;

use super::WILDCARD;

/// What the host of a rule stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Host {
    /// Every address.
    Any,
    /// Those that begin with so many bits of this one.
    Network(IpAddr, u32),
    /// No address: a name, or a network that is none.
    Nowhere,
}

impl Host {
    /// What a text stands for. Addresses are compared as numbers: `::1` is `0:0:0:0:0:0:0:1`.
    pub fn of(text: &str) -> Host {
        if text == WILDCARD {
            return Host::Any;
        }
        let host = match text.split_once('/') {
            Some((address, bits)) => network(address, bits),
            None => text.parse::<IpAddr>().ok().map(|address| {
                let address = address.to_canonical();
                Host::Network(address, number(address).1)
            }),
        };
        host.unwrap_or(Host::Nowhere)
    }

    /// Whether an address is among them.
    pub fn contains(self, address: IpAddr) -> bool {
        match self {
            Host::Any => true,
            Host::Nowhere => false,
            Host::Network(first, bits) => {
                let ((first, width), (other, other_width)) = (number(first), number(address.to_canonical()));
                let differing = (first ^ other).checked_shr(width.saturating_sub(bits));
                width == other_width && differing.unwrap_or(0) == 0
            }
        }
    }
}

fn network(address: &str, bits: &str) -> Option<Host> {
    let address: IpAddr = address.parse().ok()?;
    let is_number = bits.bytes().all(|byte| byte.is_ascii_digit());
    let bits: u32 = bits.parse().ok().filter(|_| is_number)?;
    // No client comes from `::ffff:10.0.0.1`: it is taken for `10.0.0.1`.
    (bits <= number(address).1 && address == address.to_canonical()).then_some(Host::Network(address, bits))
}

/// An address as a number, and how many bits that has.
fn number(address: IpAddr) -> (u128, u32) {
    match address {
        IpAddr::V4(address) => (address.to_bits().into(), 32),
        IpAddr::V6(address) => (address.to_bits(), 128),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_all_one_address_or_a_network() {
        for (host, address, is_in) in [
            ("*", "::1", true),
            ("10.1.2.3", "10.1.2.3", true),
            ("10.1.2.3", "::ffff:10.1.2.3", true),
            ("10.1.2.3", "10.1.2.2", false),
            ("0:0:0:0:0:0:0:1", "::1", true),
            ("10.0.0.0/8", "10.0.0.0", true),
            ("10.9.9.9/8", "10.255.255.255", true),
            ("10.0.0.0/8", "11.0.0.0", false),
            ("0.0.0.0/0", "200.1.1.1", true),
            ("0.0.0.0/0", "::1", false),
            ("::/0", "2001:db8::1", true),
            ("::/0", "0.0.0.1", false),
            ("2001:db8::/32", "2001:db8:ffff::1", true),
            ("2001:db8::/32", "2001:db9::1", false),
            ("localhost", "127.0.0.1", false),
        ] {
            let found = Host::of(host).contains(address.parse().unwrap());
            assert_eq!(found, is_in, "{address} in {host}");
        }
        for text in [
            "",
            "/",
            "1.0.0.0/33",
            "1.0.0.0/+8",
            "1.0.0.0/",
            "::/129",
            "a/8",
            "::ffff:1.0.0.0/104",
        ] {
            assert_eq!(Host::of(text), Host::Nowhere, "{text}");
        }
    }
}
