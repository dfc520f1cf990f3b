//! The keys by which Apache Kafka loads Java classes into a login, and the classes of its own, whose work is done here.
//!
//! Whoever names another class relies on it to decide who somebody is. To go on without it would let in whom it keeps out.

const PACKAGE: &str = "org.apache.kafka.common.security.";

const BUILT_IN: [(&str, &[&str]); 5] = [
    (
        "principal.builder.class",
        &["authenticator.DefaultKafkaPrincipalBuilder"],
    ),
    (
        "sasl.client.callback.handler.class",
        &[
            "authenticator.SaslClientCallbackHandler",
            "kerberos.KerberosClientCallbackHandler",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ],
    ),
    (
        "sasl.login.callback.handler.class",
        &[
            "authenticator.AbstractLogin$DefaultLoginCallbackHandler",
            "oauthbearer.OAuthBearerLoginCallbackHandler",
            "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
            "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
        ],
    ),
    (
        "sasl.login.class",
        &[
            "authenticator.DefaultLogin",
            "kerberos.KerberosLogin",
            "oauthbearer.internals.OAuthBearerRefreshingLogin",
        ],
    ),
    (
        "sasl.server.callback.handler.class",
        &[
            "authenticator.SaslServerCallbackHandler",
            "plain.internals.PlainServerCallbackHandler",
            "scram.internals.ScramServerCallbackHandler",
            "oauthbearer.OAuthBearerValidatorCallbackHandler",
            "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
            "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
        ],
    ),
];

/// What is to be said of a class that [`is_foreign`].
pub const FOREIGN: &str =
    "it must be unset or one of Apache Kafka's built-in classes; custom Java classes are not supported";

/// Whether a setting names a class whose work nothing here does.
pub fn is_foreign(key: &str, class: &str) -> bool {
    let class = class.trim();
    let is_among = |own: &[&str]| {
        class
            .strip_prefix(PACKAGE)
            .is_some_and(|name| own.contains(&name))
    };
    !class.is_empty() && BUILT_IN.iter().any(|(name, own)| *name == key && !is_among(own))
}
