//! AlterUserScramCredentials (KIP-554): whose password is known. Nothing is hashed here: credentials come ready made.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::ScramCredential;
use model::ErrorCode;
use wire::internal::metadata_log::RemoveUserScramCredentialRecord;

use crate::alter_configs::{BYTES_MAX, ENTRY_BYTES, HELD_BYTES_MAX, NAME_BYTES_MAX, RECORDS_MAX};
use crate::{Context, Decision};

/// The level of `metadata.version` from which on the log has credentials (KIP-900).
pub const SCRAM_NEEDS: i16 = 11;

/// What somebody wants for one user.
#[derive(Clone, Debug)]
pub struct ScramChange {
    /// The name, without `User:`.
    pub user: Arc<str>,
    /// What, or why no credential could be made of what was sent.
    pub wish: Result<ScramWish, ScramError>,
}

/// What is to become of a user's credential for the mechanism of a number.
#[derive(Clone, Debug)]
pub enum ScramWish {
    /// It goes.
    Delete(i8),
    /// It is this one from now on.
    Set(i8, ScramCredential),
}

/// Why a user's credentials stay as they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScramError {
    /// The user stands in the request twice, be it for two mechanisms.
    #[error("A user credential cannot be altered twice in the same request")]
    Twice,
    /// The cluster is too old.
    #[error("The current metadata.version does not support SCRAM")]
    Unsupported,
    /// Nobody is named.
    #[error("Username must not be empty")]
    NoName,
    /// A mechanism that there is not.
    #[error("Unknown SCRAM mechanism")]
    Mechanism,
    /// Too easy to guess.
    #[error("Too few iterations")]
    TooFewIterations,
    /// Too much work for clients.
    #[error("Too many iterations")]
    TooManyIterations,
    /// Everybody could prove that one.
    #[error("The salted password must not be empty")]
    NoPassword,
    /// Keys that no password has, or both ways to say one.
    #[error(
        "The stored key and server key must both have the length of the mechanism's hash, and exclude a salted password"
    )]
    Keys,
    /// Nothing to delete.
    #[error("Attempt to delete a user credential that does not exist")]
    NotFound,
    /// A name or a salt that nobody has.
    #[error("The username and the salt must not exceed {NAME_BYTES_MAX} bytes")]
    Long,
    /// More than one request may change.
    #[error("Too many credentials or too many bytes of usernames in one request")]
    Limit,
    /// More than the cluster keeps.
    #[error("SCRAM credentials reached their limit of {HELD_BYTES_MAX} bytes; remove some")]
    Full,
}

impl ScramError {
    /// The code in a response.
    pub fn code(self) -> ErrorCode {
        match self {
            ScramError::Twice => ErrorCode::DuplicateResource,
            ScramError::Unsupported => ErrorCode::UnsupportedVersion,
            ScramError::Mechanism => ErrorCode::UnsupportedSaslMechanism,
            ScramError::NoName
            | ScramError::TooFewIterations
            | ScramError::TooManyIterations
            | ScramError::NoPassword
            | ScramError::Keys
            | ScramError::Long => ErrorCode::UnacceptableCredential,
            ScramError::NotFound => ErrorCode::ResourceNotFound,
            ScramError::Limit | ScramError::Full => ErrorCode::PolicyViolation,
        }
    }
}

/// What became of each user that was named.
pub type ScramResults = BTreeMap<Arc<str>, Result<(), ScramError>>;

/// Decides on credentials, for each user by itself. The first thing that is wrong with a user is told.
pub fn alter_scram_credentials(
    context: &Context<'_>,
    changes: &[ScramChange],
) -> Decision<Result<ScramResults, ScramError>> {
    if changes.len() > RECORDS_MAX || changes.iter().map(ScramChange::bytes).sum::<usize>() > BYTES_MAX {
        return Decision::refused(ScramError::Limit);
    }
    let mut by_user: BTreeMap<&Arc<str>, Result<&ScramWish, ScramError>> = BTreeMap::new();
    for change in changes {
        by_user
            .entry(&change.user)
            .and_modify(|earlier| *earlier = earlier.and(Err(ScramError::Twice)))
            .or_insert_with(|| checked(context, change));
    }
    let (mut records, mut results, mut held) = (Vec::new(), ScramResults::new(), None);
    for (user, wish) in by_user {
        let record = wish.and_then(|wish| record(context, user, wish, &mut held));
        results.insert(Arc::clone(user), record.map(|record| records.push(record)));
    }
    Decision::granted(records, results)
}

impl ScramChange {
    fn bytes(&self) -> usize {
        match &self.wish {
            Ok(ScramWish::Set(_, credential)) => self.user.len() + credential.salt.len(),
            Ok(ScramWish::Delete(_)) | Err(_) => self.user.len(),
        }
    }
}

fn checked<'a>(context: &Context<'_>, change: &'a ScramChange) -> Result<&'a ScramWish, ScramError> {
    if context.image.features.metadata_version() < Some(SCRAM_NEEDS) {
        return Err(ScramError::Unsupported);
    }
    if change.user.is_empty() {
        return Err(ScramError::NoName);
    }
    match change.wish.as_ref().map_err(|error| *error)? {
        ScramWish::Delete(mechanism) if context.image.scram.of(*mechanism, &change.user).is_none() => {
            Err(ScramError::NotFound)
        }
        ScramWish::Set(_, credential) if change.user.len().max(credential.salt.len()) > NAME_BYTES_MAX => {
            Err(ScramError::Long)
        }
        wish => Ok(wish),
    }
}

/// A new credential is counted to `held`, the bytes of all. A password that is there can always be changed.
fn record(
    context: &Context<'_>,
    user: &str,
    wish: &ScramWish,
    held: &mut Option<usize>,
) -> Result<MetadataRecord, ScramError> {
    let (mechanism, credential) = match wish {
        ScramWish::Set(mechanism, credential) => (*mechanism, credential),
        ScramWish::Delete(mechanism) => {
            let (name, mechanism) = (user.into(), *mechanism);
            return Ok(RemoveUserScramCredentialRecord { name, mechanism }.into());
        }
    };
    let present = &context.image.scram;
    if present.of(mechanism, user).is_none() {
        let weight =
            |user: &str, credential: &ScramCredential| ENTRY_BYTES + user.len() + credential.salt.len();
        let all = || {
            present
                .iter()
                .map(|(_, user, it)| weight(user, it))
                .sum::<usize>()
        };
        let held = held.get_or_insert_with(all);
        if *held + weight(user, credential) > HELD_BYTES_MAX {
            return Err(ScramError::Full);
        }
        *held += weight(user, credential);
    }
    Ok(credential.record(mechanism, user))
}
