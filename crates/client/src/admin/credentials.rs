//! Users of SCRAM (KIP-554). A password is salted and hashed here: it never travels.

use std::num::NonZeroU32;

use model::ErrorCode;
use model::acl::{Operation, Resource};
use security::Secret;
use security::credential::{Credential, ITERATIONS_MIN, ScramMechanism};
use wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use wire::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResult, UserName,
};

use super::Outcomes;
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

const SALT_BYTES: usize = 32;
/// On whom it is tried whether a cluster takes keys.
const TRIAL_USER: &str = "gracchus-trial-of-keys";

/// A description of a SCRAM credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CredentialDescription {
    /// The SCRAM mechanism.
    pub mechanism: ScramMechanism,
    /// The number of hash iterations.
    pub iterations: i32,
}

/// A change to a user's SCRAM credential for one mechanism.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CredentialChange {
    /// Create or replace the credential.
    Set {
        /// The password.
        password: Secret,
        /// The number of hash iterations.
        iterations: NonZeroU32,
    },
    /// Delete the credential.
    Delete,
}

impl Client {
    /// Describes the SCRAM credentials of the given users, or of all users if `users` is empty. The result
    /// for a user without credentials is `RESOURCE_NOT_FOUND`.
    pub async fn describe_credentials(
        &self,
        users: &[String],
    ) -> Result<Outcomes<Vec<CredentialDescription>>, ClientError> {
        let named = users.iter().map(|name| UserName {
            name: name.as_str().into(),
        });
        let request = DescribeUserScramCredentialsRequest {
            users: (!users.is_empty()).then(|| named.collect()),
        };
        self.administer("describing SCRAM credentials", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
                .map_err(|error| error.needing(Operation::Describe, Resource::CLUSTER))?;
            let users = response.results.iter();
            Ok(users
                .map(|user| (user.user.to_string(), described(user)))
                .collect())
        })
        .await
    }

    /// Alters the SCRAM credentials of one user. The cluster accepts one change per user in a request, and
    /// rejects more.
    pub async fn alter_credentials(
        &self,
        user: &str,
        changes: &[(ScramMechanism, CredentialChange)],
    ) -> Result<(), ClientError> {
        let mut request = AlterUserScramCredentialsRequest::default();
        for (mechanism, change) in changes {
            match change {
                CredentialChange::Delete => request.deletions.push(ScramCredentialDeletion {
                    name: user.into(),
                    mechanism: mechanism.code(),
                }),
                CredentialChange::Set { password, iterations } => {
                    request
                        .upsertions
                        .push(salted(user, *mechanism, password, *iterations)?);
                }
            }
        }
        self.change_user(user, &request).await
    }

    /// Imports a SCRAM credential as another cluster stored it, so that the user keeps a password that the
    /// caller does not know. Only Gracchus supports this; on any other cluster the call fails and the user is
    /// unchanged.
    pub async fn import_credential(
        &self,
        user: &str,
        mechanism: ScramMechanism,
        credential: &Credential,
    ) -> Result<(), ClientError> {
        let upsertion = ScramCredentialUpsertion {
            name: user.into(),
            mechanism: mechanism.code(),
            iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
            salt: credential.salt.clone().into(),
            stored_key: credential.stored_key.clone().into(),
            server_key: credential.server_key.clone().into(),
            ..Default::default()
        };
        self.check_that_keys_count(mechanism).await?;
        self.change_user(user, &upserting(upsertion)).await
    }

    /// A cluster that passes over the keys might keep the empty salted password beside them, which everybody can prove.
    /// So it is first sent keys with a random one: who reads the keys refuses that.
    async fn check_that_keys_count(&self, mechanism: ScramMechanism) -> Result<(), ClientError> {
        let trial = ScramCredentialUpsertion {
            name: TRIAL_USER.into(),
            mechanism: mechanism.code(),
            iterations: ITERATIONS_MIN.cast_signed(),
            salt: random_bytes()?.into(),
            salted_password: random_bytes()?.into(),
            stored_key: vec![0].into(),
            server_key: vec![0].into(),
        };
        match self.change_user(TRIAL_USER, &upserting(trial)).await {
            Err(error) if error.code() == Some(ErrorCode::UnacceptableCredential) => Ok(()),
            Err(error) => Err(error),
            Ok(()) => {
                self.alter_credentials(TRIAL_USER, &[(mechanism, CredentialChange::Delete)])
                    .await?;
                Err(ClientError::refused(
                    "this cluster does not support importing SCRAM credentials; upgrade it, or set the \
                     password again",
                ))
            }
        }
    }

    async fn change_user(
        &self,
        user: &str,
        request: &AlterUserScramCredentialsRequest,
    ) -> Result<(), ClientError> {
        self.administer(
            &format!("altering the SCRAM credentials of user `{user}`"),
            request,
            |response| {
                let mut results = response.results.iter();
                results
                    .try_for_each(|result| {
                        BrokerError::check(result.error_code, result.error_message.as_deref())
                    })
                    .map_err(|error| error.needing(Operation::Alter, Resource::CLUSTER))
            },
        )
        .await
    }
}

fn described(user: &DescribeUserScramCredentialsResult) -> Result<Vec<CredentialDescription>, BrokerError> {
    BrokerError::check(user.error_code, user.error_message.as_deref())?;
    let known = user.credential_infos.iter().filter_map(|info| {
        Some(CredentialDescription {
            mechanism: ScramMechanism::from_code(info.mechanism)?,
            iterations: info.iterations,
        })
    });
    Ok(known.collect())
}

fn upserting(upsertion: ScramCredentialUpsertion) -> AlterUserScramCredentialsRequest {
    AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: vec![upsertion],
    }
}

fn random_bytes() -> Result<Vec<u8>, ClientError> {
    let mut bytes = vec![0; SALT_BYTES];
    getrandom::fill(&mut bytes)
        .map_err(|error| ClientError::refused(format!("cannot generate a random salt: {error}")))?;
    Ok(bytes)
}

fn salted(
    user: &str,
    mechanism: ScramMechanism,
    password: &Secret,
    iterations: NonZeroU32,
) -> Result<ScramCredentialUpsertion, ClientError> {
    if password.expose().is_empty() {
        return Err(ClientError::refused("the password must not be empty"));
    }
    let salt = random_bytes()?;
    Ok(ScramCredentialUpsertion {
        name: user.into(),
        mechanism: mechanism.code(),
        iterations: i32::try_from(iterations.get()).unwrap_or(i32::MAX),
        salted_password: mechanism.salted_password(password, &salt, iterations).into(),
        salt: salt.into(),
        ..Default::default()
    })
}
