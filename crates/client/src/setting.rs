//! Client settings by Kafka's names: one table per client, from which the struct, its defaults and the look-up by name
//! come.

use std::time::Duration;

/// The configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// The configuration key is unknown.
    #[error("unknown configuration key `{0}`")]
    Unknown(String),
    /// The value is invalid for the key.
    #[error("invalid value `{value}` for `{key}`: expected {expected}")]
    Value {
        /// The configuration key.
        key: String,
        /// The given value.
        value: String,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// An `ssl.*` or `sasl.*` value, or a file that it refers to, is invalid.
    #[error(transparent)]
    Security(#[from] transport::SettingError),
}

/// A type that a setting's text can be read as.
pub(crate) trait FromText: Sized {
    /// What a text of this type looks like, for the error message.
    const EXPECTED: &'static str;

    fn from_text(text: &str) -> Option<Self>;
}

macro_rules! from_text_by_parse {
    ($($type:ty: $expected:literal;)*) => {
        $(impl FromText for $type {
            const EXPECTED: &'static str = $expected;

            fn from_text(text: &str) -> Option<Self> {
                text.parse().ok()
            }
        })*
    };
}

from_text_by_parse! {
    i32: "an integer";
    u32: "a non-negative integer";
    usize: "a non-negative integer";
    bool: "`true` or `false`";
    String: "a string";
}

impl FromText for Option<String> {
    const EXPECTED: &'static str = "a string";

    fn from_text(text: &str) -> Option<Self> {
        Some((!text.is_empty()).then(|| text.to_owned()))
    }
}

impl FromText for Duration {
    const EXPECTED: &'static str = "a number of milliseconds";

    fn from_text(text: &str) -> Option<Self> {
        text.parse().ok().map(Duration::from_millis)
    }
}

impl FromText for Option<Duration> {
    const EXPECTED: &'static str = "a number of milliseconds, or -1 for no limit";

    fn from_text(text: &str) -> Option<Self> {
        match text {
            "-1" | "0" => Some(None),
            _ => Duration::from_text(text).map(Some),
        }
    }
}

impl FromText for Vec<String> {
    const EXPECTED: &'static str = "a comma-separated list";

    fn from_text(text: &str) -> Option<Self> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        Some(parts.map(str::to_owned).collect())
    }
}

/// An argument for a configuration builder method of type `T`: a `T`, or a `&str` for strings and lists of
/// strings.
pub trait IntoSetting<T> {
    /// Converts the argument to the configuration value.
    fn into_setting(self) -> T;
}

impl<T> IntoSetting<T> for T {
    fn into_setting(self) -> T {
        self
    }
}

impl IntoSetting<Option<Duration>> for Duration {
    fn into_setting(self) -> Option<Duration> {
        Some(self)
    }
}

macro_rules! into_setting_from_text {
    ($($from:ty => $($type:ty),*;)*) => {
        $($(impl IntoSetting<$type> for $from {
            fn into_setting(self) -> $type {
                <$type>::from_text(&self).unwrap_or_default()
            }
        })*)*
    };
}

into_setting_from_text! {
    &str => String, Option<String>, Vec<String>;
    &String => String, Option<String>, Vec<String>;
    String => Option<String>, Vec<String>;
}

/// Declares a struct of settings: field, type, default, Kafka's name for it. Behind `and` may stand a field that takes
/// whole families of names.
macro_rules! settings {
    (
        $(#[$doc:meta])*
        pub struct $name:ident {
            $($(#[$field_doc:meta])* $field:ident: $type:ty = $default:expr, $key:literal;)*
        }
        $(and $(#[$family_doc:meta])* $family:ident: $family_type:ty;)?
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $type,)*
            $($(#[$family_doc])* pub $family: $family_type,)?
        }

        impl Default for $name {
            fn default() -> Self {
                $name { $($field: $default,)* $($family: <$family_type>::default(),)? }
            }
        }

        impl $name {
            /// The keys of this configuration, with Kafka's names.
            pub const KEYS: &'static [&'static str] = &[$($key),*];

            $(
                #[doc = concat!("Sets `", $key, "`.")]
                #[must_use]
                pub fn $field(mut self, value: impl $crate::setting::IntoSetting<$type>) -> Self {
                    self.$field = value.into_setting();
                    self
                }
            )*

            /// Returns this configuration with one key set. The key and value are written as in a Kafka
            /// properties file.
            pub fn with(mut self, key: &str, value: &str) -> Result<Self, $crate::setting::SettingError> {
                self.set(key, value).map(|()| self)
            }

            pub(crate) fn has_setting(key: &str) -> bool {
                Self::KEYS.contains(&key) $(|| <$family_type>::knows(key))?
            }

            /// Sets the value of one configuration key.
            pub fn set(&mut self, key: &str, value: &str) -> Result<(), $crate::setting::SettingError> {
                use $crate::setting::{FromText, SettingError};
                match key {
                    $($key => {
                        self.$field = <$type as FromText>::from_text(value.trim()).ok_or_else(|| SettingError::Value {
                            key: key.to_owned(),
                            value: value.to_owned(),
                            expected: <$type as FromText>::EXPECTED,
                        })?;
                    })*
                    $(_ if <$family_type>::knows(key) => self.$family.set(key, value),)?
                    _ => return Err(SettingError::Unknown(key.to_owned())),
                }
                Ok(())
            }
        }
    };
}

pub(crate) use settings;
