//! The cipher suites, and `ssl.cipher.suites` in Java's syntax and in OpenSSL's, which librdkafka uses.

use rustls::SupportedCipherSuite;
use rustls::crypto::ring::cipher_suite;

/// The suites there are, the fastest first.
pub(super) fn all() -> [SupportedCipherSuite; 9] {
    [
        cipher_suite::TLS13_AES_128_GCM_SHA256,
        cipher_suite::TLS13_AES_256_GCM_SHA384,
        cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        cipher_suite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        cipher_suite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        cipher_suite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ]
}

pub(super) fn java_name(suite: &SupportedCipherSuite) -> String {
    suite
        .suite()
        .as_str()
        .unwrap_or_default()
        .replace("TLS13_", "TLS_")
}

/// The suites that a list selects, in its order. Unknown names are skipped: lists name older suites too.
pub(super) fn select(list: &str) -> Vec<SupportedCipherSuite> {
    let (mut selected, mut banned, mut is_openssl) = (Vec::new(), Vec::new(), false);
    // What follows `@`, as in `@SECLEVEL=2`, selects nothing.
    let terms = list.split([',', ':']).flat_map(str::split_whitespace);
    for term in terms.filter_map(|it| it.split('@').next()) {
        let name = term.trim_start_matches(['!', '-', '+']);
        let by_openssl = |suite: &SupportedCipherSuite| name.split('+').all(|it| has_openssl_name(suite, it));
        is_openssl |= all().iter().any(by_openssl);
        let mut named = all().to_vec();
        named.retain(|it| java_name(it) == name || by_openssl(it));
        match term.bytes().next() {
            Some(b'!') => banned.extend(named),
            Some(b'-') => selected.retain(|it| !named.contains(it)),
            Some(b'+') => selected.sort_by_key(|it| named.contains(it)),
            _ => {
                named.retain(|it| !selected.contains(it));
                selected.extend(named);
            }
        }
    }
    // An OpenSSL cipher list does not apply to TLS 1.3.
    if is_openssl && selected.iter().all(|it| it.tls13().is_none()) {
        selected.splice(..0, all().into_iter().filter(|it| it.tls13().is_some()));
    }
    selected.retain(|it| !banned.contains(it));
    selected
}

/// Whether a word is OpenSSL's name of a TLS 1.2 suite, or of a group that contains it.
fn has_openssl_name(suite: &SupportedCipherSuite, word: &str) -> bool {
    let name = java_name(suite);
    let Some((signature, cipher)) = name
        .strip_prefix("TLS_ECDHE_")
        .and_then(|it| it.split_once("_WITH_"))
    else {
        return false;
    };
    let cipher = cipher
        .replace("AES_", "AES")
        .replace("1305_SHA256", "1305")
        .replace('_', "-");
    match word {
        "ALL" | "DEFAULT" | "HIGH" | "TLSv1.2" | "ECDH" | "ECDHE" | "EECDH" | "kECDHE" | "kEECDH" => true,
        "aRSA" | "aECDSA" | "ECDSA" => word.ends_with(signature),
        "AESGCM" | "FIPS" => cipher.starts_with("AES"),
        "AES" | "AES128" | "AES256" | "CHACHA20" => cipher.starts_with(word),
        _ => word == format!("ECDHE-{signature}-{cipher}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_java_and_of_openssl_select_suites() {
        for (list, indices) in [
            (
                "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, TLS_RSA_WITH_NULL_MD5",
                &[6][..],
            ),
            (
                "ECDHE-RSA-CHACHA20-POLY1305:ECDHE-ECDSA-AES128-GCM-SHA256",
                &[0, 1, 2, 8, 3],
            ),
            ("TLS_AES_256_GCM_SHA384:ECDHE-RSA-AES256-GCM-SHA384", &[1, 6]),
            ("HIGH:!aNULL:!RSA:!SHA256:!AES128:AES128", &[0, 1, 2, 5, 6, 7, 8]),
            ("EECDH+AESGCM+aRSA +AES128", &[0, 1, 2, 6, 4]),
            ("DEFAULT@SECLEVEL=2:-AES:-ECDSA", &[0, 1, 2, 8]),
            ("RC4-MD5:", &[]),
        ] {
            let expected: Vec<_> = indices.iter().map(|index| all()[*index]).collect();
            assert_eq!(select(list), expected, "{list}");
        }
    }
}
