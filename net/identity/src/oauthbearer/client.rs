//! The side that shows a token: one that is given, one from a file, or one from a provider by the grant `client_credentials` (RFC 6749).

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_client::Headers;
use parking_lot::Mutex;
use security::{ClientExchange, Refusal, Secret};
use serde_json::Value;

use super::endpoint::{Endpoint, Https, Web};
use super::jwt::stated_end_ms;
use super::{check_class, is_token, pair};
use crate::LoginError;
use crate::held::Held;
use crate::settings::{JAAS, SettingError, Settings, is_true, list, text, window, wrong};
use crate::system::{now_ms, read_text};

const URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// Of this project: a token that somebody has shown to a service, which logs in for them.
const GIVEN: &str = "sasl.oauthbearer.token";
const EXTENSIONS: &str = "sasl.oauthbearer.extensions";

/// A client's OAUTHBEARER. All its connections share one token.
pub struct Client {
    source: Source,
    /// Each with the separator behind it.
    extensions: String,
    window: f64,
    token: Mutex<Option<Arc<Held<Secret>>>>,
}

enum Source {
    Given(Secret),
    File(PathBuf),
    Provider(Grant),
}

struct Grant {
    web: Box<Web>,
    form: String,
}

impl Client {
    /// Reads the keys of Java's client or of librdkafka. Nobody is asked yet.
    pub fn read(
        settings: Settings<'_>,
        jaas_option: Settings<'_>,
        https: Https<'_>,
    ) -> Result<Client, SettingError> {
        let retrievers = [
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "FileJwtRetriever",
        ];
        check_class(settings, "sasl.oauthbearer.jwt.retriever.class", &retrievers)?;
        let headers = || authorization(settings, jaas_option);
        let source = match (text(settings, GIVEN), text(settings, URL)) {
            (Some(token), _) if is_token(&token) => Source::Given(Secret::new(token)),
            (Some(_), _) => return Err(wrong(GIVEN, "the token contains invalid characters")),
            (None, Some(url)) => match Endpoint::read(URL, &url, settings, https, headers)? {
                Endpoint::File(path) => Source::File(path),
                Endpoint::Web(web) => Source::Provider(Grant::read(web, settings, jaas_option)),
            },
            (None, None) => {
                let problem = "set it to the https URL of the token endpoint, or to the file URL of a token";
                return Err(wrong(URL, problem));
            }
        };
        let extensions = list(settings, EXTENSIONS);
        if !extensions
            .iter()
            .all(|it| pair(it).is_some_and(|(key, _)| key != "auth"))
        {
            return Err(wrong(
                EXTENSIONS,
                "must be name=value,.. with alphabetic names other than `auth`",
            ));
        }
        Ok(Client {
            source,
            extensions: extensions.into_iter().map(|it| it + "\x01").collect(),
            window: window(settings, "sasl.login.refresh.window.factor")?,
            token: Mutex::new(None),
        })
    }

    /// Adds the `extension_NAME` options of a JAAS entry as SASL extensions (KIP-342). Other options are ignored.
    pub fn with_extensions<'a>(
        mut self,
        jaas_options: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Client, SettingError> {
        for (option, value) in jaas_options {
            let Some(name) = option.strip_prefix("extension_") else {
                continue;
            };
            let invalid = |problem: &str| Err(wrong(JAAS, format!("option {option} {problem}")));
            let extension = format!("{name}={value}");
            if name == "auth" || value.is_empty() || pair(&extension) != Some((name, value)) {
                return invalid("must have an alphabetic name other than `auth` and a printable ASCII value");
            }
            match self
                .extensions
                .split('\x01')
                .filter_map(pair)
                .find(|it| it.0 == name)
            {
                None => self.extensions.extend([&extension, "\x01"]),
                Some((_, other)) if other == value => {}
                Some(_) => return invalid(&format!("conflicts with {EXTENSIONS}; remove one of them")),
            }
        }
        Ok(self)
    }

    /// One authentication; the token is the same for every host. Waits for the provider when a new one is due.
    pub fn exchange(&self, _host: &str) -> Result<Box<dyn ClientExchange>, LoginError> {
        let mut slot = self.token.lock();
        let token = match &self.source {
            Source::Given(token) => Held::current(&mut slot, 0.0, || Ok((token.clone(), i64::MAX))),
            // Whoever writes the file knows best when it is time.
            Source::File(path) => Held::current(&mut slot, 0.0, || token_in(path)),
            Source::Provider(grant) => Held::current(&mut slot, self.window, || grant.ask()),
        }?;
        Ok(Box::new(Exchange {
            token,
            extensions: self.extensions.clone(),
            is_refused: false,
        }))
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

/// Only a JWT leaves the machine, whichever file the URL names.
fn token_in(path: &Path) -> Result<(Secret, i64), LoginError> {
    let content = read_text(path).map_err(LoginError::Refused)?;
    let token = content.trim();
    match stated_end_ms(token) {
        Some(ends_ms) if is_token(token) => Ok((Secret::new(token), ends_ms)),
        _ => Err(LoginError::Refused(format!(
            "{} does not contain a JWT with an `exp` claim",
            path.display()
        ))),
    }
}

fn form_encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// The short word that an error of OAuth has; anything else might be a token that is sent back.
fn error_word(json: &Value) -> String {
    let is_word =
        |it: &&str| it.len() <= 40 && it.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    json["error"]
        .as_str()
        .filter(is_word)
        .unwrap_or("no reason given")
        .to_owned()
}

fn authorization(settings: Settings<'_>, jaas_option: Settings<'_>) -> Result<Headers, SettingError> {
    let credential = |part: &str, option: &str| -> Result<String, SettingError> {
        let key = format!("sasl.oauthbearer.client.credentials.client.{part}");
        let value = text(settings, &key)
            .or_else(|| text(settings, &format!("sasl.oauthbearer.client.{part}")))
            .or_else(|| text(jaas_option, option))
            .ok_or_else(|| {
                wrong(
                    &key,
                    "required by the token endpoint; client assertions are not supported",
                )
            })?;
        let is_encoded = is_true(settings, "sasl.oauthbearer.header.urlencode");
        Ok(if is_encoded { form_encoded(&value) } else { value })
    };
    let both = format!(
        "{}:{}",
        credential("id", "clientId")?,
        credential("secret", "clientSecret")?
    );
    let header = ("Authorization", format!("Basic {}", STANDARD.encode(both)));
    Ok(Headers::new([header]).expect("base64 is a valid header value"))
}

impl Grant {
    fn read(web: Box<Web>, settings: Settings<'_>, jaas_option: Settings<'_>) -> Grant {
        let scope = text(settings, "sasl.oauthbearer.scope").or_else(|| text(jaas_option, "scope"));
        let scope = scope
            .map(|it| format!("&scope={}", form_encoded(&it)))
            .unwrap_or_default();
        Grant {
            web,
            form: format!("grant_type=client_credentials{scope}"),
        }
    }

    fn ask(&self) -> Result<(Secret, i64), LoginError> {
        let asked_ms = now_ms();
        let answer = self.web.ask("POST", Some(&self.form))?;
        let json: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let (address, status) = (self.web.address(), answer.status);
        if !matches!(status, 200 | 201) {
            let problem = format!(
                "token request to {address} failed: status {status}, {}",
                error_word(&json)
            );
            return Err(match status {
                408 | 429 | 500.. => LoginError::Unreachable(problem),
                _ => LoginError::Refused(problem),
            });
        }
        let token = json["access_token"].as_str().filter(|it| is_token(it));
        let token = token
            .ok_or_else(|| LoginError::Refused(format!("the response from {address} has no access_token")))?;
        let by_answer = json["expires_in"]
            .as_i64()
            .map(|it| asked_ms.saturating_add(it.saturating_mul(1000)));
        // One that does not say how long it lasts is used once.
        let ends_ms = by_answer
            .into_iter()
            .chain(stated_end_ms(token))
            .min()
            .unwrap_or(asked_ms);
        Ok((Secret::new(token), ends_ms))
    }
}

struct Exchange {
    token: Arc<Held<Secret>>,
    extensions: String,
    is_refused: bool,
}

impl ClientExchange for Exchange {
    fn begin(&mut self) -> Vec<u8> {
        format!(
            "n,,\x01auth=Bearer {}\x01{}\x01",
            self.token.value.expose(),
            self.extensions
        )
        .into_bytes()
    }

    fn step(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        if self.is_refused {
            return Err(Refusal::openly("the server rejected the token"));
        }
        if answer.is_empty() {
            return Ok(None);
        }
        // The server ends the exchange, with its reason, when this has arrived.
        self.is_refused = true;
        self.token.doubt();
        Ok(Some(vec![1]))
    }
}
