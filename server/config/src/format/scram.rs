//! `--add-scram`: the users that a cluster begins with (KIP-900), in all the forms of kafka-storage.
//!
//! No mistake repeats what was given: where a comma or an equals sign went wrong, any part of it may be the password.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use controller::{SCRAM_NEEDS, ScramError};
use metadata::MetadataRecord;
use security::Secret;
use security::credential::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};

use super::FormatError;
use super::credential::{checked_iterations, credential};
use crate::storage_dirs::random_uuid;

const FORM: &str = "expected SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";
const KEYS: [&str; 5] = ["name", "password", "saltedpassword", "salt", "iterations"];

/// Java reads it with and without its padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The records of all arguments, for a cluster at a level of `metadata.version`.
pub(super) fn records(
    arguments: &[Secret],
    metadata_version: i16,
) -> Result<Vec<MetadataRecord>, FormatError> {
    if !arguments.is_empty() && metadata_version < SCRAM_NEEDS {
        let text = "SCRAM is only supported in metadata.version 3.5-IV2 or later.";
        return Err(FormatError::Option(text.to_owned()));
    }
    let mut records = Vec::new();
    for (argument, number) in arguments.iter().zip(1..) {
        let read = record(argument.expose(), random_salt()?);
        let wrong = |what: String| FormatError::Option(format!("--add-scram argument {number}: {what}"));
        records.push(read.map_err(wrong)?);
    }
    Ok(records)
}

/// The argument that gives a user a password without holding it.
pub(super) fn salted_argument(
    mechanism: ScramMechanism,
    user: &str,
    password: &Secret,
) -> Result<Secret, FormatError> {
    let salt = random_salt()?;
    let salted = mechanism.salted_password(password, &salt, rounds(ITERATIONS_MIN));
    Ok(Secret::new(format!(
        "{}=[name={user},iterations={ITERATIONS_MIN},salt=\"{}\",saltedpassword=\"{}\"]",
        mechanism.name(),
        BASE64.encode(salt),
        BASE64.encode(salted)
    )))
}

fn random_salt() -> Result<Vec<u8>, getrandom::Error> {
    Ok(random_uuid()?.to_string().into_bytes())
}

fn rounds(iterations: u32) -> NonZeroU32 {
    NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN)
}

fn record(argument: &str, random_salt: Vec<u8>) -> Result<MetadataRecord, String> {
    let (mechanism, settings) = parts(argument)?;
    let name = settings.get("name").filter(|name| !name.is_empty());
    let name = name.ok_or("You must supply 'name' to add-scram")?;
    let decoded = |key: &str| {
        let bytes = settings.get(key).map(|text| BASE64.decode(text)).transpose();
        bytes.map_err(|_| format!("Failed to decode given {key}: it must be in Base64"))
    };
    let iterations: i32 = match settings.get("iterations") {
        Some(text) => text.parse().map_err(|_| "Failed to parse iterations value")?,
        None => i32::try_from(ITERATIONS_MIN).unwrap_or_default(),
    };
    let out_of_range =
        |error: ScramError| format!("{error}: the valid range is {ITERATIONS_MIN} to {ITERATIONS_MAX}");
    let checked = checked_iterations(iterations).map_err(out_of_range)?;
    let (salt, salted) = match (settings.get("password"), decoded("salt")?) {
        (Some(password), salt) => {
            let salt = salt.unwrap_or(random_salt);
            let salted = mechanism.salted_password(&Secret::new(*password), &salt, rounds(checked));
            (salt, salted)
        }
        (None, salt) => {
            let salted = decoded("saltedpassword")?;
            let salted =
                salted.ok_or("You must supply one of 'password' or 'saltedpassword' to add-scram")?;
            (
                salt.ok_or("You must supply 'salt' with 'saltedpassword' to add-scram")?,
                salted,
            )
        }
    };
    if settings
        .get("password")
        .is_some_and(|password| password.is_empty())
    {
        return Err("the password must not be empty".to_owned());
    }
    let made = credential(mechanism, &salted, &salt, iterations).map_err(|error| error.to_string())?;
    Ok(made.record(mechanism.code(), name))
}

/// The mechanism, and what stands between the brackets by its keys.
fn parts(argument: &str) -> Result<(ScramMechanism, BTreeMap<&str, &str>), String> {
    let Some((mechanism, rest)) = argument.trim().split_once('=') else {
        return Err(format!("Failed to find equals sign in SCRAM argument; {FORM}"));
    };
    let mechanism = ScramMechanism::from_name(mechanism);
    let mechanism = mechanism.ok_or_else(|| format!("The add-scram mechanism is not supported; {FORM}"))?;
    let inside = rest.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let inside = inside
        .ok_or_else(|| format!("Expected configuration string to start with [ and end with ]; {FORM}"))?;
    let mut settings = BTreeMap::new();
    for item in inside.trim_end_matches(',').split(',') {
        let Some((key, value)) = item.trim().split_once('=').filter(|(key, _)| KEYS.contains(key)) else {
            let keys = KEYS.join("=, ");
            return Err(format!(
                "Unknown SCRAM configurations: each must start with one of {keys}=, and values cannot \
                 contain commas"
            ));
        };
        let unquoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        settings.insert(key, unquoted.unwrap_or(value));
    }
    Ok((mechanism, settings))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(argument: &str) -> Result<MetadataRecord, String> {
        record(argument, b"random".to_vec())
    }

    #[test]
    fn a_password_comes_to_the_keys_of_rfc_7677_in_each_form() {
        let salt = "W22ZaJ0SNY7soEsUEjb6gQ";
        let salted = "xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=";
        for settings in [
            format!("name=user,password=pencil,salt={salt}=="),
            format!("name=\"user\", password=\"pencil\", salt=\"{salt}\", iterations=4096"),
            format!("saltedpassword=\"{salted}\",salt=\"{salt}==\",name=user"),
        ] {
            let MetadataRecord::UserScramCredential(made) =
                read(&format!(" SCRAM-SHA-256=[{settings}]")).unwrap()
            else {
                panic!("another record");
            };
            assert_eq!((&*made.name, made.mechanism, made.iterations), ("user", 1, 4096));
            assert_eq!(
                BASE64.encode(&made.stored_key),
                "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY="
            );
            assert_eq!(
                BASE64.encode(&made.server_key),
                "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="
            );
        }
    }

    #[test]
    fn a_mistake_is_told_without_what_was_given() {
        for (argument, words) in [
            ("hunter2", "Failed to find equals sign"),
            ("hunter2=[name=a]", "mechanism is not supported"),
            ("SCRAM-SHA-512=name=a,password=hunter2", "to start with ["),
            ("SCRAM-SHA-512=[password=hunter2]", "must supply 'name'"),
            (
                "SCRAM-SHA-512=[name=hunter2]",
                "one of 'password' or 'saltedpassword'",
            ),
            ("SCRAM-SHA-512=[name=a,password=]", "must not be empty"),
            (
                "SCRAM-SHA-512=[name=a,password=x,hunter2=y]",
                "Unknown SCRAM configurations",
            ),
            (
                "SCRAM-SHA-512=[name=a,saltedpassword=hunter2A]",
                "must supply 'salt'",
            ),
            (
                "SCRAM-SHA-512=[name=a,salt=AA,saltedpassword=hunter2!]",
                "Failed to decode given saltedpassword",
            ),
            (
                "SCRAM-SHA-512=[name=a,password=x,iterations=hunter2]",
                "Failed to parse iterations",
            ),
            (
                "SCRAM-SHA-512=[name=a,password=hunter2,iterations=4095]",
                "Too few",
            ),
            (
                "SCRAM-SHA-512=[name=a,password=hunter2,iterations=16385]",
                "Too many",
            ),
        ] {
            let told = read(argument).unwrap_err();
            assert!(
                told.contains(words) && !told.contains("hunter2"),
                "{argument}: {told}"
            );
        }
    }
}
