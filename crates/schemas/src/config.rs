//! The settings of a registry's client, by the names that Confluent's serializers give them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use client::{SettingError, SettingTarget};

/// How the subject for a key or value schema is named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SubjectNameStrategy {
    /// `TOPIC-key` or `TOPIC-value`: one type per topic.
    #[default]
    Topic,
    /// The fully qualified record or message name, or the `title` of a JSON schema.
    Record,
    /// `TOPIC-NAME`, where `NAME` is as for `Record`.
    TopicRecord,
}

/// A type that the text of a setting can be read as.
trait FromText: Sized {
    const EXPECTED: &'static str;

    fn from_text(text: &str) -> Option<Self>;
}

macro_rules! from_text {
    ($($type:ty, $expected:literal, |$text:ident| $read:expr;)*) => {
        $(impl FromText for $type {
            const EXPECTED: &'static str = $expected;

            fn from_text($text: &str) -> Option<Self> {
                $read
            }
        })*
    };
}

from_text! {
    String, "a string", |text| Some(text.to_owned());
    bool, "`true` or `false`", |text| text.to_ascii_lowercase().parse().ok();
    u32, "a non-negative integer", |text| text.parse().ok();
    Duration, "a number of milliseconds", |text| text.parse().ok().map(Duration::from_millis);
    Option<Duration>, "a number of seconds, or -1", |text| match text {
        "-1" => Some(None),
        _ => text.parse().ok().map(Duration::from_secs).map(Some),
    };
    SubjectNameStrategy, "`topic`, `record` or `topic-record`", |text| {
        match text.trim_start_matches("io.confluent.kafka.serializers.subject.") {
            "topic" | "TopicNameStrategy" => Some(SubjectNameStrategy::Topic),
            "record" | "RecordNameStrategy" => Some(SubjectNameStrategy::Record),
            "topic-record" | "TopicRecordNameStrategy" => Some(SubjectNameStrategy::TopicRecord),
            _ => None,
        }
    };
}

const PREFIX: &str = "schema.registry.";

macro_rules! settings {
    ($($(#[$doc:meta])* $name:literal $field:ident: $type:ty = $default:expr;)*) => {
        /// The configuration of a [`Registry`](crate::Registry). Use the builder methods, the fields, or keys
        /// with [`RegistryConfig::set`].
        #[derive(Clone)]
        pub struct RegistryConfig {
            $($(#[$doc])* #[doc = concat!("\n\n`", $name, "`")] pub $field: $type,)*
            /// Kafka's `ssl.*` keys for `https:` URLs, named `schema.registry.ssl.*` here. Without a
            /// truststore, the system's certificate authorities are trusted.
            pub ssl: BTreeMap<String, String>,
        }

        impl Default for RegistryConfig {
            fn default() -> RegistryConfig {
                RegistryConfig { $($field: $default,)* ssl: BTreeMap::new() }
            }
        }

        impl RegistryConfig {
            $(#[doc = concat!("Sets `", $name, "`.")]
            #[must_use]
            pub fn $field(mut self, value: impl Into<$type>) -> RegistryConfig {
                self.$field = value.into();
                self
            })*

            /// Sets one key, which may be prefixed with `schema.registry.`.
            pub fn set(&mut self, key: &str, value: &str) -> Result<(), SettingError> {
                $(if is_named(key, $name) {
                    self.$field = FromText::from_text(value.trim()).ok_or_else(|| SettingError::Value {
                        key: key.to_owned(),
                        value: value.to_owned(),
                        expected: <$type>::EXPECTED,
                    })?;
                    return Ok(());
                })*
                let ssl = of_ssl(key).ok_or_else(|| SettingError::Unknown(key.to_owned()))?;
                self.ssl.insert(ssl.to_owned(), value.to_owned());
                Ok(())
            }
        }

        impl SettingTarget for RegistryConfig {
            fn knows(&self, key: &str) -> bool {
                of_ssl(key).is_some() || [$($name),*].iter().any(|name| is_named(key, name))
            }

            fn apply(&mut self, key: &str, value: &str) -> Result<(), SettingError> {
                self.set(key, value)
            }
        }
    };
}

fn is_named(key: &str, name: &str) -> bool {
    key == name || key.strip_prefix(PREFIX) == Some(name)
}

fn of_ssl(key: &str) -> Option<&str> {
    key.strip_prefix(PREFIX).filter(|key| key.starts_with("ssl."))
}

settings! {
    /// Comma-separated URLs of the form `http[s]://[user:password@]host[:port][/path]`. The last one that
    /// responded is tried first. `mock://NAME` is an in-memory registry, shared by name within the process.
    "schema.registry.url" url: String = String::new();
    /// `user:password`, for URLs without credentials.
    "basic.auth.user.info" basic_auth_user_info: String = String::new();
    /// `URL` or `USER_INFO`. Optional: whichever credentials are set are used.
    "basic.auth.credentials.source" basic_auth_credentials_source: String = String::new();
    /// A bearer token to send instead of a user and password.
    "bearer.auth.token" bearer_auth_token: String = String::new();
    /// `STATIC_TOKEN`. Optional.
    "bearer.auth.credentials.source" bearer_auth_credentials_source: String = String::new();
    /// The logical cluster id of the registry in Confluent Cloud.
    "bearer.auth.logical.cluster" bearer_auth_logical_cluster: String = String::new();
    /// The identity pool id in Confluent Cloud.
    "bearer.auth.identity.pool.id" bearer_auth_identity_pool_id: String = String::new();
    /// Whether to register schemas on serialization. If disabled, they must already be registered. Default:
    /// true.
    "auto.register.schemas" auto_register_schemas: bool = true;
    /// Whether to serialize with the subject's latest schema. Applies only if `auto.register.schemas` is
    /// false.
    "use.latest.version" use_latest_version: bool = false;
    /// How long the latest schema is cached. Default: indefinitely.
    "latest.cache.ttl.sec" latest_cache_ttl: Option<Duration> = None;
    /// Whether the registry normalizes schemas before comparing them.
    "normalize.schemas" normalize_schemas: bool = false;
    /// The subject name strategy for keys.
    "key.subject.name.strategy" key_subject_name_strategy: SubjectNameStrategy = SubjectNameStrategy::Topic;
    /// The subject name strategy for values.
    "value.subject.name.strategy" value_subject_name_strategy: SubjectNameStrategy = SubjectNameStrategy::Topic;
    /// Whether to validate JSON against its writer schema on deserialization. It is always validated on
    /// serialization.
    "json.fail.invalid.schema" json_fail_invalid_schema: bool = false;
    /// The capacity of each of the two schema caches, for reading and for writing. Default: 1000; minimum:
    /// 16.
    "max.schemas.per.subject" cache_capacity: u32 = 1000;
    /// The connection timeout. Default: 1 minute.
    "http.connect.timeout.ms" connect_timeout: Duration = Duration::from_secs(60);
    /// The timeout for a complete response. Default: 1 minute. Apart from DNS lookups, no call takes longer
    /// than the sum of both timeouts, including all its requests, URLs and retries.
    "http.read.timeout.ms" read_timeout: Duration = Duration::from_secs(60);
    /// How many times all URLs are retried when none responds. Default: 3.
    "max.retries" max_retries: u32 = 3;
    /// The wait before each retry. Default: 1 second.
    "retries.wait.ms" retries_wait: Duration = Duration::from_secs(1);
}

/// Prints no fields, because even URLs may contain passwords.
impl fmt::Debug for RegistryConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RegistryConfig").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_properties_of_a_java_application_are_taken() {
        let mut config = RegistryConfig::default();
        let strategy = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";
        let settings = [
            ("schema.registry.basic.auth.user.info", "a:b"),
            ("value.subject.name.strategy", strategy),
            ("schema.registry.ssl.truststore.location", "ours"),
            ("ssl.truststore.location", "the brokers'"),
        ];
        let unknown = client::apply_settings(&mut [&mut config], settings).unwrap();
        assert_eq!(unknown, ["ssl.truststore.location"]);
        assert_eq!(config.basic_auth_user_info, "a:b");
        assert_eq!(
            config.value_subject_name_strategy,
            SubjectNameStrategy::TopicRecord
        );
        assert_eq!(config.ssl["ssl.truststore.location"], "ours");
        assert!(config.set("use.latest.version", "yes").is_err());
    }
}
