//! The side that is shown a token.

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use http_client::Headers;
use security::{Refusal, ServerExchange, ServerStep};

use super::endpoint::{Endpoint, Https};
use super::jwks::KeySet;
use super::jwt::{Expected, verified_claims};
use super::{check_class, is_token, pair};
use crate::fresh::{Fresh, Keeper, Pace};
use crate::settings::{SettingError, Settings, millis, text, wrong};
use crate::system::read_text;

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// A listener's OAUTHBEARER. It owns a thread, which asks the provider for its keys.
pub struct Server {
    keys: Keeper<KeySet>,
    expected: Arc<Expected>,
}

impl Server {
    /// Reads the settings and waits for the provider's keys: without any, there is no server.
    pub fn read(
        settings: Settings<'_>,
        jaas_option: Settings<'_>,
        https: Https<'_>,
    ) -> Result<Server, SettingError> {
        let validators = ["DefaultJwtValidator", "BrokerJwtValidator"];
        check_class(settings, "sasl.oauthbearer.jwt.validator.class", &validators)?;
        let url = text(settings, URL).ok_or_else(|| {
            let why = match jaas_option("unsecuredLoginStringClaim_sub") {
                Some(_) => "unsecured tokens, as configured in the JAAS entry, are not supported",
                None => "required to verify tokens",
            };
            wrong(
                URL,
                format!("{why}; set it to the https or file URL of the identity provider's JWKS"),
            )
        })?;
        let expected = Arc::new(Expected::read(settings)?);
        let endpoint = Endpoint::read(URL, &url, settings, https, || Ok(Headers::default()))?;
        let pace = match endpoint {
            Endpoint::File(_) => Pace::FILE,
            Endpoint::Web(_) => Pace {
                period: millis(settings, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000)?,
                backoff: millis(settings, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100)?,
                backoff_max: millis(
                    settings,
                    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
                    10_000,
                )?,
            },
        };
        let first = first_keys(&endpoint, pace).map_err(|problem| wrong(URL, problem))?;
        let load = move || KeySet::read(&fetch(&endpoint)?);
        let keys = Keeper::start("jwks", first, pace, load).map_err(|problem| wrong(URL, problem))?;
        Ok(Server { keys, expected })
    }

    /// One authentication. Its steps never wait.
    pub fn exchange(&self) -> Box<dyn ServerExchange> {
        Box::new(Exchange {
            keys: Arc::clone(&self.keys.fresh),
            expected: Arc::clone(&self.expected),
            refused: None,
        })
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

fn fetch(endpoint: &Endpoint) -> Result<Vec<u8>, String> {
    match endpoint {
        Endpoint::File(path) => read_text(path).map(String::into_bytes),
        Endpoint::Web(web) => {
            let answer = web.ask("GET", None).map_err(|error| error.to_string())?;
            match answer.status {
                200 => text::decode(&answer.body)
                    .map(|it| it.into_owned().into_bytes())
                    .map_err(|error| format!("cannot read the JWKS from {}: {error}", web.address())),
                status => Err(format!(
                    "JWKS request to {} failed with status {status}",
                    web.address()
                )),
            }
        }
    }
}

/// A provider that starts together with the node gets some time.
fn first_keys(endpoint: &Endpoint, pace: Pace) -> Result<KeySet, String> {
    let (last_try, mut failures) = (Instant::now() + pace.backoff_max, 0);
    let bytes = loop {
        failures += 1;
        let pause = pace.after(failures);
        match fetch(endpoint) {
            Err(_) if matches!(endpoint, Endpoint::Web(_)) && Instant::now() + pause < last_try => {
                std::thread::sleep(pause)
            }
            outcome => break outcome?,
        }
    };
    let keys = KeySet::read(&bytes)?;
    if keys.is_empty() {
        return Err(
            "the JWKS has no supported signing key (RSA with 2048 bits or more, P-256 or P-384)".to_owned(),
        );
    }
    Ok(keys)
}

struct Exchange {
    keys: Arc<Fresh<KeySet>>,
    expected: Arc<Expected>,
    /// Why, once the client has been told that its token is invalid: it has to answer before it is refused.
    refused: Option<&'static str>,
}

impl ServerExchange for Exchange {
    fn step(&mut self, message: &[u8], now_ms: i64) -> Result<ServerStep, Refusal> {
        let refusal = |told: &str, reason: &str| Refusal {
            told: told.to_owned(),
            reason: reason.to_owned(),
            user: None,
        };
        if let Some(reason) = self.refused {
            return Err(refusal(INVALID_TOKEN, reason));
        }
        let Some((acts_as, token)) = first_message(message) else {
            let reason = "malformed OAUTHBEARER initial response";
            return Err(refusal(&format!("Authentication failed: {reason}"), reason));
        };
        match verified_claims(token, &self.keys).and_then(|claims| self.expected.judge(&claims, now_ms)) {
            Ok(who) if acts_as.is_empty() || acts_as == who.name => Ok(ServerStep::Done(Vec::new(), who)),
            Ok(_) => {
                let reason = "the authorization id does not match the token's principal";
                Err(refusal(&format!("Authentication failed: {reason}"), reason))
            }
            Err(reason) => {
                self.refused = Some(reason);
                Ok(ServerStep::Challenge(INVALID_TOKEN.into()))
            }
        }
    }
}

/// The authorization id and the token. Extensions (KIP-342) have to be well-formed; nobody vouches for them, so
/// they have no effect.
fn first_message(message: &[u8]) -> Option<(String, &str)> {
    let text = str::from_utf8(message)
        .ok()?
        .strip_prefix("n,")?
        .strip_suffix("\x01\x01")?;
    let (acts_as, pairs) = text.split_once(",\x01")?;
    let acts_as = if acts_as.is_empty() {
        ""
    } else {
        acts_as.strip_prefix("a=")?
    };
    let mut auth = None;
    for each in pairs.split('\x01') {
        let (key, value) = pair(each)?;
        if key == "auth" && auth.replace(value).is_some() {
            return None;
        }
    }
    let (scheme, token) = auth?.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    (scheme.eq_ignore_ascii_case("bearer") && is_token(token))
        .then(|| (acts_as.replace("=2C", ",").replace("=3D", "="), token))
}

#[cfg(test)]
mod tests {
    use super::first_message;

    #[test]
    fn the_first_message_of_rfc_7628_is_read_and_its_neighbours_are_not() {
        let good = "n,a=user@example.com,\x01host=server.example.com\x01port=143\x01\
                    auth=Bearer vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==\x01\x01";
        let expected = (
            "user@example.com".to_owned(),
            "vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==",
        );
        assert_eq!(first_message(good.as_bytes()), Some(expected));
        for (right, wrong) in [
            ("n,a", "y,a"),
            ("a=u", "u"),
            ("Bearer", "Basic"),
            ("port", "p0rt"),
            ("port", "auth"),
            ("vF9", "v 9"),
        ] {
            assert_eq!(
                first_message(good.replace(right, wrong).as_bytes()),
                None,
                "{wrong}"
            );
        }
        assert!((0..good.len()).all(|end| first_message(&good.as_bytes()[..end]).is_none()));
    }
}
