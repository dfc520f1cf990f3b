//! What `Debug` shows of the messages and records that carry a secret: the fields that are named here, and no others.

use crate::internal::metadata_log::{ConfigRecord, UserScramCredentialRecord};
use crate::messages::alter_user_scram_credentials::ScramCredentialUpsertion;
use crate::messages::create_delegation_token::CreateDelegationTokenResponse;
use crate::messages::describe_delegation_token::DescribedDelegationToken;
use crate::messages::envelope::{EnvelopeRequest, EnvelopeResponse};
use crate::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use crate::messages::renew_delegation_token::RenewDelegationTokenRequest;
use crate::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use crate::messages::{alter_configs, incremental_alter_configs};

macro_rules! shown {
    ($($name:ty { $($field:ident),* })*) => {$(
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($name))
                    $(.field(stringify!($field), &self.$field))*
                    .finish_non_exhaustive()
            }
        }
    )*};
}

shown! {
    ScramCredentialUpsertion { name, mechanism, iterations }
    UserScramCredentialRecord { name, mechanism, iterations }
    CreateDelegationTokenResponse { error_code, principal_type, principal_name, expiry_timestamp_ms, token_id }
    DescribedDelegationToken { principal_type, principal_name, expiry_timestamp, token_id, renewers }
    RenewDelegationTokenRequest { renew_period_ms }
    ExpireDelegationTokenRequest { expiry_time_period_ms }
    SaslAuthenticateRequest {}
    SaslAuthenticateResponse { error_code, error_message, session_lifetime_ms }
    // Any value may be a password.
    alter_configs::AlterableConfig { name }
    incremental_alter_configs::AlterableConfig { name, config_operation }
    ConfigRecord { resource_type, resource_name, name }
    // They carry the others.
    EnvelopeRequest { request_principal, client_host_address }
    EnvelopeResponse { error_code, committed_end }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "hunter2";

    #[test]
    fn cve_2026_33558_no_message_shows_its_secret() {
        macro_rules! assert_hidden {
            ($($name:ty: $field:ident = $value:expr;)*) => {$({
                let mut message = <$name>::default();
                let secret = &mut message.$field;
                *secret = $value;
                let shown = format!("{message:?}");
                assert!(shown.contains("..") && !shown.contains(SECRET), "{shown}");
            })*};
        }
        assert_hidden! {
            ScramCredentialUpsertion: salted_password = SECRET.into();
            UserScramCredentialRecord: stored_key = SECRET.into();
            UserScramCredentialRecord: server_key = SECRET.into();
            CreateDelegationTokenResponse: hmac = SECRET.into();
            DescribedDelegationToken: hmac = SECRET.into();
            RenewDelegationTokenRequest: hmac = SECRET.into();
            ExpireDelegationTokenRequest: hmac = SECRET.into();
            SaslAuthenticateRequest: auth_bytes = SECRET.into();
            SaslAuthenticateResponse: auth_bytes = SECRET.into();
            alter_configs::AlterableConfig: value = Some(SECRET.into());
            incremental_alter_configs::AlterableConfig: value = Some(SECRET.into());
            ConfigRecord: value = Some(SECRET.into());
            EnvelopeRequest: request_data = SECRET.into();
            EnvelopeResponse: response_data = Some(SECRET.into());
        }
    }
}
