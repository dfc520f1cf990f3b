//! Profiles on disk, and which one a command uses. A profile is a Kafka client properties file.

use std::io::{self, IsTerminal as _, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Context as _;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use gracchus_terminal::failure::Usage;

const ENDING: &str = ".properties";

/// The directory of the profiles.
pub(crate) struct Store(PathBuf);

impl Store {
    pub(crate) fn of_user() -> anyhow::Result<Store> {
        let variable = |name| env::var_os(name).filter(|it| !it.is_empty()).map(PathBuf::from);
        let base = || variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
        let directory = variable("GRACCHUS_PROFILE_DIR").or_else(|| Some(base()?.join("gracchus/profiles")));
        directory
            .map(Store)
            .context("profiles need HOME, XDG_CONFIG_HOME or GRACCHUS_PROFILE_DIR")
    }

    pub(crate) fn path(&self, name: &str) -> Result<PathBuf, Usage> {
        let is_valid = name.starts_with(char::is_alphanumeric)
            && name.chars().all(|it| it.is_alphanumeric() || "._-".contains(it));
        match is_valid {
            true => Ok(self.0.join(format!("{name}{ENDING}"))),
            false => Err(Usage(format!(
                "invalid profile name {name:?}; use letters, digits, `.`, `_` and `-`"
            ))),
        }
    }

    pub(crate) fn existing(&self, name: &str) -> Result<PathBuf, Usage> {
        let missing = || {
            Usage(format!(
                "profile {name} does not exist; list profiles with `gracchus profile list`"
            ))
        };
        Some(self.path(name)?)
            .filter(|path| path.exists())
            .ok_or_else(missing)
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let files = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let mut names = Vec::from_iter(
            files.filter_map(|it| Some(it.file_name().to_str()?.strip_suffix(ENDING)?.to_owned())),
        );
        names.retain(|name| self.path(name).is_ok());
        names.sort();
        names
    }

    /// The profile of commands that name no cluster.
    pub(crate) fn current(&self) -> anyhow::Result<Option<String>> {
        let text = Some(self.0.join("current"))
            .filter(|it| it.exists())
            .map(|it| text::read(it, 4096))
            .transpose()?;
        Ok(text.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty()))
    }

    pub(crate) fn set_current(&self, name: Option<&str>) -> anyhow::Result<()> {
        self.write(
            &self.0.join("current"),
            &format!("{}\n", name.unwrap_or_default()),
        )
    }

    /// Replaces a file atomically with one that only its owner can read.
    pub(crate) fn write(&self, path: &Path, text: &str) -> anyhow::Result<()> {
        let write = || {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&self.0)?;
            let mut file = tempfile::NamedTempFile::new_in(&self.0)?;
            file.write_all(text.as_bytes())?;
            file.as_file().sync_all()?;
            file.persist(path).map(drop).map_err(|it| it.error)
        };
        write().with_context(|| format!("cannot write {}", path.display()))
    }
}

/// `--profile`, weighed against the other ways to name a cluster. A flag beats a variable, which beats the current profile. A
/// profile is used whole or not at all, so that its credentials never go to another cluster.
#[derive(Clone, Debug, Default)]
pub(crate) enum Choice {
    #[default]
    None,
    Current,
    Named(String),
}

impl Choice {
    pub(crate) fn file(&self) -> anyhow::Result<Option<PathBuf>> {
        match (self, Store::of_user()) {
            (Choice::Named(name), store) => Ok(Some(store?.existing(name)?)),
            (Choice::Current, Ok(store)) => {
                Ok(store.current()?.map(|name| store.existing(&name)).transpose()?)
            }
            _ => Ok(None),
        }
    }

    /// Reminds a user of a choice that may have been made weeks ago.
    pub(crate) fn announce(&self) {
        if let (Choice::Current, true) = (self, io::stderr().is_terminal())
            && let Ok(Some(name)) = Store::of_user().and_then(|store| store.current())
        {
            eprintln!("using profile {name}");
        }
    }
}

impl FromArgMatches for Choice {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Choice, clap::Error> {
        let mut settings = matches
            .get_many::<(String, String)>("settings")
            .into_iter()
            .flatten();
        let by_setting =
            settings.any(|(key, _)| key == "bootstrap.servers" || key == "bootstrap.controllers");
        let other = matches
            .value_source("bootstrap_server")
            .max(matches.value_source("command_config"))
            .max(by_setting.then_some(ValueSource::CommandLine));
        let own = matches.value_source("profile");
        match matches.get_one::<String>("profile") {
            // An unset variable in a script must not send it to the current profile's cluster.
            Some(name) if name.is_empty() && own > other => Err(clap::Error::raw(
                clap::error::ErrorKind::InvalidValue,
                "--profile (GRACCHUS_PROFILE) is empty",
            )),
            None if other.is_none() => Ok(Choice::Current),
            Some(name) if own > other => Ok(Choice::Named(name.clone())),
            Some(_) if own == other => Err(clap::Error::raw(
                clap::error::ErrorKind::ArgumentConflict,
                "--profile (GRACCHUS_PROFILE) cannot be combined with a bootstrap server or --command-config",
            )),
            _ => Ok(Choice::None),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Choice::from_arg_matches(matches).map(|choice| *self = choice)
    }
}

impl Args for Choice {
    fn augment_args(command: Command) -> Command {
        let flag = Arg::new("profile")
            .long("profile")
            .value_name("NAME")
            .env("GRACCHUS_PROFILE");
        command.arg(flag.help("Saved connection to use; see `gracchus profile`"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Choice::augment_args(command)
    }
}
