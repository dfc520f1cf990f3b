//! The host name in a broker's principal. As in Java, DNS may only lengthen a name, and never replace it.

use std::net::IpAddr;

use dns_lookup::{AddrInfoHints, getaddrinfo, lookup_addr};

use super::realms::Realms;

/// The names to ask the KDC for, in order. `host` is in lower case, and always among them.
pub(super) fn candidates(
    host: &str,
    realms: &Realms,
    resolve: impl FnOnce(&str) -> Vec<String>,
) -> Vec<String> {
    if host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() {
        return vec![host.to_owned()];
    }
    let domain = realms
        .default_of("qualify_shortname")
        .filter(|it| !it.is_empty() && !host.contains('.'));
    let qualified = domain.map(|it| format!("{host}.{}", it.to_ascii_lowercase()));
    let mode = realms
        .default_of("dns_canonicalize_hostname")
        .map(str::to_ascii_lowercase);
    let mut names = match mode.as_deref() {
        Some("false" | "no" | "n" | "off" | "0") => Vec::new(),
        _ => resolve(host),
    };
    for name in &mut names {
        *name = name.trim_end_matches('.').to_ascii_lowercase();
    }
    names.retain(|it| it.starts_with(&format!("{host}.")));
    names.splice(..0, qualified);
    names.push(host.to_owned());
    names.dedup();
    names
}

/// What the system's resolver calls a host: by a reverse lookup, as Java asks, and by its canonical name, as MIT does.
pub(super) fn resolve(host: &str) -> Vec<String> {
    let hints = AddrInfoHints {
        flags: libc::AI_CANONNAME,
        ..AddrInfoHints::default()
    };
    let first = getaddrinfo(Some(host), None, Some(hints))
        .ok()
        .and_then(|mut all| all.next()?.ok());
    let names = first.map(|it| [lookup_addr(&it.sockaddr.ip()).ok(), it.canonname]);
    names.into_iter().flatten().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_name_is_expanded_unless_that_is_turned_off() {
        for (setting, host, resolved, expected) in [
            ("", "b1", "B1.Corp.test. b1.corp.test", "b1.corp.test b1"),
            ("", "b1.kafka", "other.test b1.kafka.svc", "b1.kafka.svc b1.kafka"),
            ("", "b1", "b10.corp.test", "b1"),
            ("", "127.0.0.1", "127.0.0.1.test", "127.0.0.1"),
            ("dns_canonicalize_hostname = False", "b1", "b1.corp.test", "b1"),
            ("qualify_shortname = Corp.test", "b1", "", "b1.corp.test b1"),
        ] {
            let realms = Realms::of(&format!("[libdefaults]\n{setting}"));
            let names = candidates(host, &realms, |_| {
                resolved.split(' ').map(str::to_owned).collect()
            });
            assert_eq!(names.join(" "), expected);
        }
    }
}
