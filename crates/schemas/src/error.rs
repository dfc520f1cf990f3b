//! What can go wrong with a registry, and whose fault that is.

use client::SerdeError;

/// Why a call to a registry failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistryError {
    /// The settings cannot be used.
    #[error("{0}")]
    Config(String),
    /// None of the URLs gave an answer that can be read, in time.
    #[error("the schema registry is not available: {0}")]
    Unavailable(String),
    /// The registry said no.
    #[error("the schema registry refuses: {message} (error {code})")]
    Refused {
        /// The status of HTTP.
        status: u16,
        /// The registry's own code, such as 40401 for a subject that it does not have; the status where it gave none.
        code: i64,
        /// Its words.
        message: String,
    },
    /// A schema that cannot be used.
    #[error("{0}")]
    Schema(String),
}

impl RegistryError {
    /// Whether the registry has no such subject, version, schema or setting. A bare 404 is not that: it comes of a wrong
    /// URL.
    pub fn is_not_found(&self) -> bool {
        matches!(
            self,
            RegistryError::Refused {
                code: 40401..=40499,
                ..
            }
        )
    }

    /// Whether it is about what was asked for, so that asking again is of no use.
    pub(crate) fn is_lasting(&self) -> bool {
        self.is_not_found()
            || matches!(
                self,
                RegistryError::Schema(_)
                    | RegistryError::Refused {
                        status: 409 | 422,
                        ..
                    }
            )
    }
}

/// A refused login is [`SerdeError::Unavailable`]: whoever skips invalid records must not skip all of them for it.
impl From<RegistryError> for SerdeError {
    fn from(error: RegistryError) -> SerdeError {
        if error.is_lasting() {
            SerdeError::invalid(error)
        } else {
            SerdeError::Unavailable(error.to_string())
        }
    }
}
