//! Reads the `remote.log.storage.*` keys.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) const URL: &str = "remote.log.storage.url";
pub(crate) const ENDPOINT: &str = "remote.log.storage.endpoint";
pub(crate) const REGION: &str = "remote.log.storage.region";
pub(crate) const CREDENTIALS: &str = "remote.log.storage.credentials";
pub(crate) const ACCESS_KEY: &str = "remote.log.storage.access.key";
pub(crate) const SECRET_KEY: &str = "remote.log.storage.secret.key";
pub(crate) const TRUST_STORE: &str = "remote.log.storage.ssl.truststore.location";
const TIMEOUT: &str = "remote.log.storage.request.timeout.ms";

/// The keys that [`BucketConfig::read`] reads.
pub const KEYS: [&str; 8] = [
    URL,
    ENDPOINT,
    REGION,
    CREDENTIALS,
    ACCESS_KEY,
    SECRET_KEY,
    TRUST_STORE,
    TIMEOUT,
];

/// An invalid or missing key. It never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The key.
    pub key: &'static str,
    /// What would be right.
    pub expected: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.expected)
    }
}

impl std::error::Error for ConfigError {}

pub(crate) fn wrong(key: &'static str, expected: impl Into<String>) -> ConfigError {
    let expected = expected.into();
    ConfigError { key, expected }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provider {
    S3,
    Gcs,
    Azure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Credentials {
    Static,
    Environment,
    WebIdentity,
    Container,
    Instance,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cloud {
    pub(crate) provider: Provider,
    pub(crate) bucket: String,
    /// Empty, or with a trailing slash.
    pub(crate) prefix: String,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: String,
    pub(crate) credentials: Credentials,
    pub(crate) access_key: Option<String>,
    pub(crate) secret_key: Option<String>,
    pub(crate) trust_store: Option<String>,
    pub(crate) timeout: Duration,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Place {
    Directory(PathBuf, Duration),
    Cloud(Box<Cloud>),
}

/// Where the bucket is, and how to reach it. It is shown as its URL.
#[derive(Clone, PartialEq, Eq)]
pub struct BucketConfig {
    url: String,
    pub(crate) place: Place,
}

impl fmt::Display for BucketConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

impl fmt::Debug for BucketConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl BucketConfig {
    /// `None` if no URL is set.
    pub fn read(given: &dyn Fn(&str) -> Option<String>) -> Result<Option<BucketConfig>, ConfigError> {
        let given = |key: &str| {
            given(key)
                .map(|it| it.trim().to_owned())
                .filter(|it| !it.is_empty())
        };
        let Some(url) = given(URL) else { return Ok(None) };
        let place = match url.split_once("://") {
            Some(("file", path)) if path.starts_with('/') => Place::Directory(path.into(), timeout(&given)?),
            Some(("s3", rest)) => cloud(Provider::S3, rest, &given)?,
            Some(("gs", rest)) => cloud(Provider::Gcs, rest, &given)?,
            Some(("az", rest)) => cloud(Provider::Azure, rest, &given)?,
            _ => {
                return Err(wrong(
                    URL,
                    "expected s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY",
                ));
            }
        };
        Ok(Some(BucketConfig { url, place }))
    }
}

fn cloud(
    provider: Provider,
    path: &str,
    given: &dyn Fn(&str) -> Option<String>,
) -> Result<Place, ConfigError> {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let is_plain = |part: &&str| {
        !matches!(*part, "." | "..")
            && part
                .bytes()
                .all(|it| it.is_ascii_alphanumeric() || b"-_.=".contains(&it))
    };
    let Some((bucket, prefix)) = parts
        .split_first()
        .filter(|_| !path.starts_with('/') && parts.iter().all(is_plain))
    else {
        return Err(wrong(
            URL,
            format!(
                "expected a bucket and a prefix of letters, digits and -_.=; a host belongs in {ENDPOINT}"
            ),
        ));
    };
    let credentials = match given(CREDENTIALS).as_deref() {
        Some("static") => Credentials::Static,
        Some("environment") => Credentials::Environment,
        Some("web-identity") => Credentials::WebIdentity,
        Some("container") => Credentials::Container,
        Some("instance") => Credentials::Instance,
        _ => {
            return Err(wrong(
                CREDENTIALS,
                "expected static, environment, web-identity, container or instance; there is no default",
            ));
        }
    };
    Ok(Place::Cloud(Box::new(Cloud {
        provider,
        bucket: (*bucket).to_owned(),
        prefix: prefix.iter().map(|part| format!("{part}/")).collect(),
        endpoint: given(ENDPOINT).map(endpoint).transpose()?,
        region: given(REGION).unwrap_or_else(|| "us-east-1".to_owned()),
        credentials,
        access_key: given(ACCESS_KEY),
        secret_key: given(SECRET_KEY),
        trust_store: given(TRUST_STORE),
        timeout: timeout(given)?,
    })))
}

fn timeout(given: &dyn Fn(&str) -> Option<String>) -> Result<Duration, ConfigError> {
    let ms = given(TIMEOUT).map_or(Some(30_000), |text| text.parse().ok().filter(|ms| *ms > 0));
    ms.map(Duration::from_millis)
        .ok_or_else(|| wrong(TIMEOUT, "expected a positive number"))
}

fn endpoint(text: String) -> Result<String, ConfigError> {
    let is_valid = text.parse::<http::Uri>().is_ok_and(|uri| {
        let has_host = uri
            .authority()
            .is_some_and(|it| !it.host().is_empty() && !it.as_str().contains('@'));
        has_host && matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none()
    });
    match is_valid {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err(wrong(
            ENDPOINT,
            "expected an http or https URL without credentials, such as https://minio.example.com:9000",
        )),
    }
}
