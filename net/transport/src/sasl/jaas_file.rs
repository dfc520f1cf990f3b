//! The file of credentials that Apache Kafka's scripts are told of in `KAFKA_OPTS`.

use std::path::PathBuf;

use security::jaas::Sections;
use security::jvm;
use security::settings::wrong;

use crate::security::{SettingError, Settings};

const PROPERTY: &str = "java.security.auth.login.config";
/// More than such a file can be.
const BYTES_MAX: usize = 16 << 20;

/// The file that `-Djava.security.auth.login.config=` names in `KAFKA_OPTS` or another variable of JVM options; no sections
/// where none is named.
pub fn jaas_file() -> Result<Sections, SettingError> {
    named_in(&|name| std::env::var(name).ok())
}

/// Where the [`jaas_file`] is, if one is named.
pub fn jaas_path() -> Option<PathBuf> {
    path_in(&|name| std::env::var(name).ok()).map(|(_, path)| path.into())
}

/// The variable, and the path in it.
fn path_in(environment: Settings<'_>) -> Option<(&'static str, String)> {
    let (variable, path) = jvm::property_with_variable(environment, PROPERTY)?;
    // Java takes a second `=` to mean this file alone, and a URL for a path.
    let path = path.trim_start_matches('=');
    Some((variable, path.strip_prefix("file:").unwrap_or(path).to_owned()))
}

pub(super) fn named_in(environment: Settings<'_>) -> Result<Sections, SettingError> {
    let Some((variable, path)) = path_in(environment) else {
        return Ok(Sections::default());
    };
    let content = text::read(&path, BYTES_MAX).map_err(|error| {
        wrong(
            variable,
            format!("cannot read the JAAS file {path}: {}", error.cause),
        )
    })?;
    // Concatenated files have a byte order mark at the start of a later line.
    Sections::parse(&content.replace("\n\u{feff}", "\n"))
        .map_err(|error| wrong(variable, format!("invalid JAAS file {path}: {error}")))
}
