//! Checks the realms that a ticket came through (RFC 4120, section 3.3.3.2). Active Directory leaves that to the server.

use super::realms::Realms;

/// The first transited realm that is not allowed between a client's realm and a server's. As in MIT Kerberos, allowed are
/// those under `[capaths]`, or without an entry there, those on the path through the domain hierarchy.
pub(super) fn first_untrusted(
    transited: &str,
    client: &str,
    server: &str,
    realms: &Realms,
) -> Option<String> {
    let mut allowed = realms.capath(client, server);
    if allowed.is_empty() {
        allowed = hierarchy(client, server);
    }
    allowed.extend([client, server]);
    let transited = Some(transited.trim_end_matches('\0')).filter(|it| !it.is_empty())?;
    let (mut previous, mut has_gap) = (client.to_owned(), false);
    for field in transited.split(',').chain([server]) {
        // An empty field stands for all realms between its neighbours, and a final dot for the previous realm.
        if field.is_empty() {
            has_gap = true;
            continue;
        }
        let realm = [field, if field.ends_with('.') { &previous } else { "" }].concat();
        let passed = if has_gap {
            hierarchy(&previous, &realm)
        } else {
            vec![&*realm]
        };
        if let Some(untrusted) = passed.into_iter().find(|it| !allowed.contains(it)) {
            return Some(untrusted.to_owned());
        }
        (previous, has_gap) = (realm, false);
    }
    None
}

/// Both realms and their parents, up to the nearest one that they share.
fn hierarchy<'a>(one: &'a str, other: &'a str) -> Vec<&'a str> {
    let [mut up, mut down] = [one, other].map(|realm| {
        std::iter::successors(Some(realm), |it| Some(it.split_once('.')?.1)).collect::<Vec<_>>()
    });
    let mut shared = None;
    while !up.is_empty() && up.last() == down.last() {
        shared = up.pop().and(down.pop());
    }
    up.into_iter().chain(shared).chain(down).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_must_follow_capaths_or_else_the_hierarchy() {
        let realms =
            Realms::of("[capaths]\nFAR = {\nUS.CORP.X = HUB CORP.X\n}\nNEAR.CORP.X = {\nUS.CORP.X = .\n}");
        for (client, transited, untrusted) in [
            ("A.EU.CORP.X", "EU.CORP.X,CORP.X\0", None),
            ("A.EU.CORP.X", "CORP.X,EU.", None),
            ("A.EU.CORP.X", ",", None),
            ("A.EU.CORP.X", "CORP.X,LAB.", Some("LAB.CORP.X")),
            ("A.EU.CORP.X", "X", Some("X")),
            ("EU.OTHER.Y", "OTHER.Y,CORP.X", None),
            ("US.CORP.X", "CORP.X", Some("CORP.X")),
            ("FAR", "HUB,CORP.X", None),
            ("FAR", "HUB,", Some("X")),
            ("NEAR.CORP.X", "", None),
            ("NEAR.CORP.X", "CORP.X", Some("CORP.X")),
        ] {
            let found = first_untrusted(transited, client, "US.CORP.X", &realms);
            assert_eq!(found.as_deref(), untrusted, "{client} by {transited}");
        }
    }
}
