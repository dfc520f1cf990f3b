//! A SCRAM credential as the metadata stores it, for `storage format --add-scram` and for AlterUserScramCredentials.

use controller::ScramError;
use metadata::image::ScramCredential;
use security::credential::{Credential, ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};

/// What is kept of a salted password, if it will do.
pub fn credential(
    mechanism: ScramMechanism,
    salted_password: &[u8],
    salt: &[u8],
    iterations: i32,
) -> Result<ScramCredential, ScramError> {
    let rounds = checked_iterations(iterations)?;
    if salted_password.is_empty() {
        return Err(ScramError::NoPassword);
    }
    let made = Credential::of_salted(mechanism, salted_password, salt, rounds);
    Ok(ScramCredential {
        salt: made.salt.into(),
        stored_key: made.stored_key.into(),
        server_key: made.server_key.into(),
        iterations,
    })
}

/// A number of iterations, if a credential may have it.
pub fn checked_iterations(iterations: i32) -> Result<u32, ScramError> {
    match u32::try_from(iterations).unwrap_or(0) {
        ..ITERATIONS_MIN => Err(ScramError::TooFewIterations),
        rounds @ ITERATIONS_MIN..=ITERATIONS_MAX => Ok(rounds),
        _ => Err(ScramError::TooManyIterations),
    }
}
