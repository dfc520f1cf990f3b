//! The settings of a registry's client, by the names that Confluent's serializers give them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use client::{SettingError, SettingTarget};

/// Under which subject the schema of a key or a value is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SubjectNameStrategy {
    /// `TOPIC-key` or `TOPIC-value`: a topic has one type.
    #[default]
    Topic,
    /// The full name of the record or the message, or the `title` of a JSON schema.
    Record,
    /// `TOPIC-NAME`, with that name.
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
    String, "a text", |text| Some(text.to_owned());
    bool, "`true` or `false`", |text| text.to_ascii_lowercase().parse().ok();
    u32, "a number of at least 0", |text| text.parse().ok();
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
        /// The settings of a [`Registry`](crate::Registry): by builder, by field, or by name with
        /// [`RegistryConfig::set`].
        #[derive(Clone)]
        pub struct RegistryConfig {
            $($(#[$doc])* #[doc = concat!("\n\n`", $name, "`")] pub $field: $type,)*
            /// Kafka's `ssl.*` settings for `https:`, which are named `schema.registry.ssl.*` here. Without a truststore
            /// the system's authorities count.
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

            /// Sets one setting by its name, which may have `schema.registry.` before it.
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
    /// `http[s]://[user:password@]host[:port][/path]`, or several separated by commas, of which the last that answered
    /// is asked first. `mock://NAME` is a registry in memory, the same for all in the process who give that name.
    "schema.registry.url" url: String = String::new();
    /// `user:password`, for the URLs that have none.
    "basic.auth.user.info" basic_auth_user_info: String = String::new();
    /// `URL` or `USER_INFO`, and not needed: what is given is used.
    "basic.auth.credentials.source" basic_auth_credentials_source: String = String::new();
    /// A token to send in place of user and password.
    "bearer.auth.token" bearer_auth_token: String = String::new();
    /// `STATIC_TOKEN`, and not needed.
    "bearer.auth.credentials.source" bearer_auth_credentials_source: String = String::new();
    /// Which registry of Confluent Cloud is meant.
    "bearer.auth.logical.cluster" bearer_auth_logical_cluster: String = String::new();
    /// The identity pool of Confluent Cloud.
    "bearer.auth.identity.pool.id" bearer_auth_identity_pool_id: String = String::new();
    /// Whether a schema that is written is registered. If not, it has to be there. On by default.
    "auto.register.schemas" auto_register_schemas: bool = true;
    /// Whether records are written in the subject's latest schema. Counts only without `auto.register.schemas`.
    "use.latest.version" use_latest_version: bool = false;
    /// After how long the latest schema is asked for again; by default never.
    "latest.cache.ttl.sec" latest_cache_ttl: Option<Duration> = None;
    /// Whether the registry is to bring schemas into a normal form before it compares them.
    "normalize.schemas" normalize_schemas: bool = false;
    /// The subjects of keys.
    "key.subject.name.strategy" key_subject_name_strategy: SubjectNameStrategy = SubjectNameStrategy::Topic;
    /// The subjects of values.
    "value.subject.name.strategy" value_subject_name_strategy: SubjectNameStrategy = SubjectNameStrategy::Topic;
    /// Whether JSON that is read is validated by the schema that it names. What is written always is.
    "json.fail.invalid.schema" json_fail_invalid_schema: bool = false;
    /// How many schemas are kept for reading, and how many for writing: 1000 by default, and 16 at least.
    "max.schemas.per.subject" cache_capacity: u32 = 1000;
    /// How long connecting may take; a minute by default.
    "http.connect.timeout.ms" connect_timeout: Duration = Duration::from_secs(60);
    /// How long a whole answer may take; a minute by default. But for the look-up of names, no call takes longer than both timeouts together, with all
    /// its requests, URLs and retries.
    "http.read.timeout.ms" read_timeout: Duration = Duration::from_secs(60);
    /// How often the URLs are gone through again when none answers; 3 by default.
    "max.retries" max_retries: u32 = 3;
    /// The pause before that; a second by default.
    "retries.wait.ms" retries_wait: Duration = Duration::from_secs(1);
}

/// Shows nothing: URLs, too, may hold passwords.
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
