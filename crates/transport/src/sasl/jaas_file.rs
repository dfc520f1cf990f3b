//! The file of credentials that Apache Kafka's scripts are told of in `KAFKA_OPTS`.

use std::io::Read as _;
use std::path::PathBuf;

use security::jaas::Sections;
use security::settings::wrong;

use crate::security::SettingError;

const VARIABLE: &str = "KAFKA_OPTS";
const OPTION: &str = "-Djava.security.auth.login.config=";
/// More than such a file can be.
const BYTES_MAX: u64 = 16 << 20;

/// The file that `-Djava.security.auth.login.config=` names in `KAFKA_OPTS`; no sections where none is named.
pub fn jaas_file() -> Result<Sections, SettingError> {
    named_in(&std::env::var(VARIABLE).unwrap_or_default())
}

/// Where the [`jaas_file`] is, if one is named.
pub fn jaas_path() -> Option<PathBuf> {
    path_in(&std::env::var(VARIABLE).ok()?).map(PathBuf::from)
}

fn path_in(options: &str) -> Option<&str> {
    let mut words = options.split_whitespace().rev();
    let path = words.find_map(|word| word.strip_prefix(OPTION))?;
    // Java takes a second `=` to mean this file alone, and a URL for a path.
    let path = path.trim_start_matches('=');
    Some(path.strip_prefix("file:").unwrap_or(path))
}

pub(super) fn named_in(options: &str) -> Result<Sections, SettingError> {
    let Some(path) = path_in(options) else {
        return Ok(Sections::default());
    };
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(BYTES_MAX).read_to_string(&mut text))
        .map_err(|error| {
            wrong(
                VARIABLE,
                format!("it names {path}, which cannot be read: {error}"),
            )
        })?;
    Sections::parse(&text).map_err(|error| wrong(VARIABLE, format!("it names {path}, where {error}")))
}
