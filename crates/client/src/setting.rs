//! Client settings by Kafka's names: one table per client, from which the struct, its defaults and the look-up by name
//! come.

use std::time::Duration;

/// A setting that cannot be taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// No setting of this client has the name.
    #[error("unknown setting `{0}`")]
    Unknown(String),
    /// The value does not fit the setting.
    #[error("`{value}` cannot be the value of `{key}`: expected {expected}")]
    Value {
        /// The setting's name.
        key: String,
        /// What was given.
        value: String,
        /// What would be right.
        expected: &'static str,
    },
    /// One of `ssl.*` or `sasl.*` cannot be used, or a file that it names.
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
    i32: "a number";
    u32: "a number of at least 0";
    usize: "a number of at least 0";
    bool: "`true` or `false`";
    String: "a text";
}

impl FromText for Option<String> {
    const EXPECTED: &'static str = "a text";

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
    const EXPECTED: &'static str = "a list separated by commas";

    fn from_text(text: &str) -> Option<Self> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        Some(parts.map(str::to_owned).collect())
    }
}

/// What the builder of a setting of type `T` takes: a `T`, and a `&str` for texts and lists of them.
pub trait IntoSetting<T> {
    /// The value.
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
            /// The names of these settings, as Kafka spells them.
            pub const KEYS: &'static [&'static str] = &[$($key),*];

            $(
                #[doc = concat!("These settings with another `", $key, "`.")]
                #[must_use]
                pub fn $field(mut self, value: impl $crate::setting::IntoSetting<$type>) -> Self {
                    self.$field = value.into_setting();
                    self
                }
            )*

            /// These settings with one changed, by Kafka's name for it and as a properties file has its value.
            pub fn with(mut self, key: &str, value: &str) -> Result<Self, $crate::setting::SettingError> {
                self.set(key, value).map(|()| self)
            }

            pub(crate) fn has_setting(key: &str) -> bool {
                Self::KEYS.contains(&key) $(|| <$family_type>::knows(key))?
            }

            /// Sets one setting by its name.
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
