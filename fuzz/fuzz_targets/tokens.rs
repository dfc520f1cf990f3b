//! OAUTHBEARER: a client's first message, a provider's key set, and the claims of a token; the first byte says which.
//!
//! Key sets and claims lie behind a thread and a signature, so their files are compiled in and asked directly. The server's
//! one key is no point of its curve: every signature is wrong, and is found so before the costly part.

#![no_main]
#![expect(dead_code, reason = "whole files are compiled in for a part of each")]

#[path = "../../net/identity/src/fresh.rs"]
mod fresh;
#[path = "../../net/identity/src/oauthbearer/jwks.rs"]
mod jwks;
#[path = "../../net/identity/src/oauthbearer/jwt.rs"]
mod jwt;
#[path = "../memory_file.rs"]
mod memory_file;
#[path = "../../net/identity/src/settings.rs"]
mod settings;

use std::sync::LazyLock;

use identity::oauthbearer::Server;
use libfuzzer_sys::fuzz_target;
use memory_file::MemoryFile;
use security::ServerStep;
use serde_json::Value;

const NOW_MS: i64 = 1_000_000;

static KEYS: LazyLock<MemoryFile> =
    LazyLock::new(|| MemoryFile::with(br#"{"keys":[{"kty":"EC","crv":"P-256","kid":"one","x":"AQ","y":"AQ"}]}"#));
static SERVER: LazyLock<Server> =
    LazyLock::new(|| Server::read(&setting, &|_| None, &|| Err(String::new())).expect("the settings are sound"));
static EXPECTED: LazyLock<jwt::Expected> = LazyLock::new(|| jwt::Expected::read(&setting).expect("the settings are sound"));

fn setting(key: &str) -> Option<String> {
    match key {
        "sasl.oauthbearer.jwks.endpoint.url" => Some(format!("file:{}", KEYS.path())),
        "sasl.oauthbearer.expected.issuer" => Some("provider".to_owned()),
        "sasl.oauthbearer.expected.audience" => Some("kafka".to_owned()),
        _ => None,
    }
}

fuzz_target!(|data: &[u8]| {
    match data {
        [b'M', message @ ..] => {
            let mut exchange = SERVER.exchange();
            assert!(!matches!(exchange.step(message, NOW_MS), Ok(ServerStep::Done(..))));
            assert!(!matches!(exchange.step(b"\x01", NOW_MS), Ok(ServerStep::Done(..))));
            let _ = jwt::stated_end_ms(&String::from_utf8_lossy(message));
        }
        [b'K', set @ ..] => drop(jwks::KeySet::read(set)),
        [b'C', claims @ ..] => {
            let claims: Value = serde_json::from_slice(claims).unwrap_or_default();
            if let Ok(who) = EXPECTED.judge(&claims, NOW_MS) {
                assert!(claims["iss"] == "provider" && claims["sub"] == who.name.as_str());
                assert!(who.expires_ms.is_some_and(|end| end > NOW_MS));
            }
        }
        _ => {}
    }
});
