//! `gracchus user`: who can log in by SCRAM. A password is never an argument: whoever lists processes would see it.

use std::io;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::{Client, CredentialChange, CredentialDescription};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use model::counted;
use security::Secret;
use security::credential::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};
use serde_json::json;
use views::Credential;
use views::access::{credentials, credentials_of, users};

use super::group::say_not_executed;
use crate::connect::ClusterArgs;

/// A file that is longer is not meant as a password.
const PASSWORD_BYTES_MAX: usize = 4096;

#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// List users and their SCRAM mechanisms
    List(ClusterArgs),
    /// Add a user; generates a password and prints it once, unless --password-file is set
    Add(AddArgs),
    /// Change a user's password for all its mechanisms
    SetPassword(PasswordArgs),
    /// Remove users; their ACLs, tokens and open connections are not affected
    Remove(RemoveArgs),
}

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Use only this mechanism: SCRAM-SHA-256 or SCRAM-SHA-512 [default: both]
    #[arg(short, long, value_parser = mechanism)]
    mechanism: Option<ScramMechanism>,
    #[command(flatten)]
    user: PasswordArgs,
}

#[derive(Debug, Args)]
pub struct PasswordArgs {
    /// User name, without `User:`
    name: String,
    /// File with the password on a single line, or `-` for standard input [default: generate a password]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// SCRAM iteration count, 4096 to 16384 [default: 4096, or the current count]
    #[arg(long, value_parser = iterations)]
    iterations: Option<NonZeroU32>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// User names
    #[arg(required = true)]
    names: Vec<String>,
    /// Remove the users [default: dry run]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub fn mechanism(text: &str) -> Result<ScramMechanism, String> {
    ScramMechanism::from_name(&text.to_ascii_uppercase())
        .ok_or_else(|| "expected SCRAM-SHA-256 or SCRAM-SHA-512".to_owned())
}

fn iterations(text: &str) -> Result<NonZeroU32, String> {
    let number = text.parse::<NonZeroU32>().ok();
    let allowed = number.filter(|number| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&number.get()));
    allowed.ok_or_else(|| format!("expected a number from {ITERATIONS_MIN} to {ITERATIONS_MAX}"))
}

/// How often a password is hashed where nobody says.
pub const ITERATIONS: NonZeroU32 = NonZeroU32::new(ITERATIONS_MIN).expect("the fewest are more than none");

pub async fn run(command: UserCommand) -> anyhow::Result<()> {
    match command {
        UserCommand::List(args) => list(args).await,
        UserCommand::Add(args) => add(args).await,
        UserCommand::SetPassword(args) => set_password(args).await,
        UserCommand::Remove(args) => remove(args).await,
    }
}

async fn list(cluster: ClusterArgs) -> anyhow::Result<()> {
    let client = cluster.connect.client().await?;
    show(&cluster, &users(&client).await?)
}

fn show(cluster: &ClusterArgs, all: &[Credential]) -> anyhow::Result<()> {
    output::listed(
        cluster.output,
        &["user", "mechanism", "iterations"],
        output::values(all),
    )
}

async fn existing(client: &Client, name: &str) -> anyhow::Result<Vec<CredentialDescription>> {
    let credentials = credentials_of(client, name).await?;
    if credentials.is_empty() {
        anyhow::bail!("user {name} does not exist; list users with `gracchus user list`");
    }
    Ok(credentials)
}

async fn add(args: AddArgs) -> anyhow::Result<()> {
    let user = &args.user;
    if let Some(bare) = user.name.strip_prefix("User:") {
        return Err(Usage(format!("specify the user name without `User:`, as in {bare}")).into());
    }
    let password = user.password()?;
    let client = user.cluster.connect.client().await?;
    if !credentials_of(&client, &user.name).await?.is_empty() {
        anyhow::bail!(
            "user {} already exists; change the password with `gracchus user set-password`",
            user.name
        );
    }
    let mechanisms = args
        .mechanism
        .map_or_else(|| ScramMechanism::ALL.to_vec(), |one| vec![one]);
    for mechanism in mechanisms {
        user.set(&client, mechanism, &password, ITERATIONS).await?;
    }
    user.tell("added user", &password)
}

/// All of its mechanisms, so that the old password opens no door.
async fn set_password(user: PasswordArgs) -> anyhow::Result<()> {
    let password = user.password()?;
    let client = user.cluster.connect.client().await?;
    for old in existing(&client, &user.name).await? {
        let before = NonZeroU32::new(old.iterations.unsigned_abs().min(ITERATIONS_MAX));
        user.set(&client, old.mechanism, &password, before.unwrap_or(ITERATIONS))
            .await?;
    }
    user.tell("set the password of user", &password)
}

impl PasswordArgs {
    fn password(&self) -> anyhow::Result<Secret> {
        let Some(file) = &self.password_file else {
            // 122 random bits, in letters that need no quoting anywhere.
            return Ok(Secret::new(broker::format::new_id()?.to_string()));
        };
        read_password(file)
    }

    async fn set(
        &self,
        client: &Client,
        mechanism: ScramMechanism,
        password: &Secret,
        usual_iterations: NonZeroU32,
    ) -> anyhow::Result<()> {
        let change = CredentialChange::Set {
            password: password.clone(),
            iterations: self.iterations.unwrap_or(usual_iterations),
        };
        let changed = client.alter_credentials(&self.name, &[(mechanism, change)]).await;
        changed.context(mechanism.name())
    }

    fn tell(&self, done: &str, password: &Secret) -> anyhow::Result<()> {
        let made = self.password_file.is_none().then(|| password.expose());
        let sentence = match made {
            Some(password) => format!("{done} {}; password (not shown again): {password}", self.name),
            None => format!("{done} {}", self.name),
        };
        output::done(
            self.cluster.output,
            &sentence,
            &json!({ "user": self.name, "password": made }),
        )
    }
}

/// The single line of a file, or of standard input for `-`.
pub fn read_password(file: &Path) -> anyhow::Result<Secret> {
    let text = read(file).with_context(|| file.display().to_string())?;
    Ok(password_in(&text)?)
}

fn read(file: &Path) -> anyhow::Result<String> {
    let source: Box<dyn io::Read> = match file == Path::new("-") {
        true => Box::new(io::stdin()),
        false => Box::new(std::fs::File::open(file)?),
    };
    match text::read_to_limit(source, PASSWORD_BYTES_MAX) {
        Err(error @ text::Error::TooLarge { .. }) => Err(Usage(format!("the password is {error}")).into()),
        // The decoder's error would show a byte of the password.
        bytes => text::decode(&bytes?)
            .map(String::from)
            .ok()
            .context("the password is not valid UTF-8; save the file as UTF-8"),
    }
}

fn password_in(text: &str) -> Result<Secret, Usage> {
    let (line, rest) = text.split_once(['\r', '\n']).unwrap_or((text, ""));
    if line.is_empty() || !rest.trim().is_empty() || text.len() > PASSWORD_BYTES_MAX {
        return Err(Usage(format!(
            "the password must be a single line of 1 to {PASSWORD_BYTES_MAX} bytes"
        )));
    }
    Ok(Secret::new(line))
}

/// All users are looked at before the first is removed.
async fn remove(mut args: RemoveArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    args.names.sort();
    args.names.dedup();
    let mut users = Vec::new();
    for name in &args.names {
        users.push((name.clone(), existing(&client, name).await?));
    }
    let all: Vec<Credential> = users
        .iter()
        .flat_map(|(name, its)| credentials(name, its))
        .collect();
    if !args.execute {
        show(&args.cluster, &all)?;
        say_not_executed();
        return Ok(());
    }
    for (name, credentials) in &users {
        for credential in credentials {
            client
                .alter_credentials(name, &[(credential.mechanism, CredentialChange::Delete)])
                .await?;
        }
    }
    show(&args.cluster, &all)?;
    eprintln!("removed {}", counted(users.len(), "user"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_is_not_part_of_a_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for content in [&b"\xef\xbb\xbfpw\r\n"[..], b"\xff\xfep\0w\0\r\0\n\0"] {
            std::fs::write(&file, content).unwrap();
            assert_eq!(password_in(&read(file.path()).unwrap()).unwrap().expose(), "pw");
        }
    }

    #[test]
    fn a_password_is_one_line_as_it_stands() {
        assert_eq!(password_in(" a b \r\n \n").unwrap().expose(), " a b ");
        for text in ["", "\n", "one\ntwo\n", "x".repeat(5000).as_str()] {
            assert!(password_in(text).is_err());
        }
    }
}
