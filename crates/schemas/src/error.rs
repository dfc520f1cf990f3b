//! What can go wrong with a registry, and whose fault that is.

use client::SerdeError;

/// An error from a schema registry call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistryError {
    /// The configuration is invalid.
    #[error("{0}")]
    Config(String),
    /// No URL returned a valid response before the timeout.
    #[error("schema registry unavailable: {0}")]
    Unavailable(String),
    /// The registry rejected the request.
    #[error("schema registry rejected the request: {message} (error {code})")]
    Refused {
        /// The HTTP status code.
        status: u16,
        /// The registry's error code, such as 40401 for an unknown subject, or the HTTP status if it sent
        /// none.
        code: i64,
        /// The registry's error message.
        message: String,
    },
    /// The schema is invalid or unusable.
    #[error("{0}")]
    Schema(String),
}

impl RegistryError {
    /// Whether the subject, version, schema or configuration was not found. False for a plain HTTP 404, which
    /// indicates a wrong URL.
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

/// An authentication failure maps to [`SerdeError::Unavailable`], so that an application that skips invalid
/// records does not skip all of them.
impl From<RegistryError> for SerdeError {
    fn from(error: RegistryError) -> SerdeError {
        if error.is_lasting() {
            SerdeError::invalid(error)
        } else {
            SerdeError::Unavailable(error.to_string())
        }
    }
}
