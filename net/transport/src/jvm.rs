//! Security options that a Kafka deployment passes to its JVM through the environment.

use crate::security::Settings;

/// The variables that Kafka's scripts, or the JVM itself, add to its command line.
pub const OPTION_VARIABLES: [&str; 10] = security::jvm::OPTION_VARIABLES;

/// The first variable that turns on revocation checks.
pub fn checks_revocation(environment: Settings<'_>) -> Option<&'static str> {
    variable_with(environment, "-Dcom.sun.net.ssl.checkRevocation=", |value| {
        value.eq_ignore_ascii_case("true")
    })
}

/// The first variable that replaces the JVM's default trust store.
pub fn names_trust_store(environment: Settings<'_>) -> Option<&'static str> {
    variable_with(environment, "-Djavax.net.ssl.trustStore=", |value| {
        !value.is_empty()
    })
}

fn variable_with(environment: Settings<'_>, option: &str, fits: fn(&str) -> bool) -> Option<&'static str> {
    OPTION_VARIABLES.into_iter().find(|name| {
        let options = environment(name).unwrap_or_default().replace(['"', '\''], "");
        let mut words = options.split_whitespace().rev();
        words.find_map(|word| word.strip_prefix(option)).is_some_and(fits)
    })
}
