//! The flags of scripts, as jopt-simple reads them: `--flag value` or `--flag=value`, also with one dash, repeated where that makes
//! sense, no abbreviations, in any order.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::process::ExitCode;
use std::str::FromStr;

use gracchus_commands::client_keys;
use gracchus_commands::files::{Shape, plan_bytes_max};

/// Flags that every script has.
const COMMON: [Flag; 2] = [
    flag("help", "Print usage information."),
    flag("version", "Print the compatible Kafka version."),
];

/// Flags of scripts that ask a cluster.
pub(crate) const BOOTSTRAP_SERVER: Flag = option(
    "bootstrap-server",
    "String: server to connect to",
    "REQUIRED: Bootstrap brokers, as a comma-separated list of host:port.",
);
pub(crate) const COMMAND_CONFIG: Flag =
    option("command-config", "String: file", "Client configuration file.");

/// Flags that Kafka has removed from several scripts, and that tutorials still use.
pub(crate) const BROKER_LIST: Flag = replaced("broker-list", "bootstrap-server");
pub(crate) const NEW_CONSUMER: Flag = ignored(flag("new-consumer", "Ignored: there is only one consumer."));
pub(crate) const THREADS: Flag = ignored(option("threads", "Integer", "Ignored: the test runs one client."));
pub(crate) const ZOOKEEPER: Flag = ignored(option(
    "zookeeper",
    "String",
    "Ignored: use --bootstrap-server instead.",
));

/// Those of scripts that ask brokers.
pub(crate) const OF_BROKERS: &[Flag] = &[BOOTSTRAP_SERVER, COMMAND_CONFIG];

/// Those of scripts that ask brokers or controllers.
pub(crate) const OF_EITHER: &[Flag] = &[
    COMMAND_CONFIG,
    option(
        "bootstrap-controller",
        "String: controller to connect to",
        "Bootstrap controllers, as a comma-separated list of host:port.",
    ),
    option(
        "bootstrap-server",
        "String: server to connect to",
        "Bootstrap brokers, as a comma-separated list of host:port.",
    ),
];

/// A script: its flags, and what it is for.
#[derive(Debug)]
pub(crate) struct Script {
    pub(crate) about: &'static str,
    /// Lists that it shares with others, and its own.
    pub(crate) flags: &'static [&'static [Flag]],
    /// The name before mistakes in the words of argparse4j; those of jopt-simple without one.
    pub(crate) program: Option<&'static str>,
    pub(crate) run: fn(&Parsed) -> anyhow::Result<()>,
}

/// A flag.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flag {
    name: &'static str,
    value: Value,
    help: &'static str,
    removed: Option<Removed>,
}

/// What a flag does that Kafka's script no longer has.
#[derive(Clone, Copy, Debug)]
enum Removed {
    ReplacedBy(&'static str),
    Ignored,
}

#[derive(Clone, Copy, Debug)]
enum Value {
    None,
    Required(&'static str),
    Optional(&'static str),
    Several(&'static str),
}

/// A flag without a value.
pub(crate) const fn flag(name: &'static str, help: &'static str) -> Flag {
    Flag {
        name,
        value: Value::None,
        help,
        removed: None,
    }
}

/// A flag with a value; `what` names the value.
pub(crate) const fn option(name: &'static str, what: &'static str, help: &'static str) -> Flag {
    Flag {
        name,
        value: Value::Required(what),
        help,
        removed: None,
    }
}

/// A flag that may have a value.
pub(crate) const fn optional(name: &'static str, what: &'static str, help: &'static str) -> Flag {
    Flag {
        name,
        value: Value::Optional(what),
        help,
        removed: None,
    }
}

/// A flag with one value or more behind it; given again, it takes the earlier ones back.
pub(crate) const fn several(name: &'static str, what: &'static str, help: &'static str) -> Flag {
    Flag {
        name,
        value: Value::Several(what),
        help,
        removed: None,
    }
}

/// A removed flag whose value goes to its successor, unless that is given too.
pub(crate) const fn replaced(name: &'static str, successor: &'static str) -> Flag {
    Flag {
        removed: Some(Removed::ReplacedBy(successor)),
        ..option(name, "String", "")
    }
}

/// A removed flag without effect; its help says why.
pub(crate) const fn ignored(flag: Flag) -> Flag {
    Flag {
        removed: Some(Removed::Ignored),
        ..flag
    }
}

impl Flag {
    fn description(&self) -> String {
        match self.removed {
            Some(Removed::ReplacedBy(successor)) => format!("Former name of --{successor}."),
            _ => self.help.to_owned(),
        }
    }
}

/// A script called the wrong way.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Misuse {
    message: String,
    shows_usage: bool,
}

impl Misuse {
    /// A mistake that the list of flags helps with.
    pub(crate) fn with_usage(message: impl Into<String>) -> Misuse {
        Misuse {
            message: message.into(),
            shows_usage: true,
        }
    }

    /// A mistake that says everything itself.
    pub(crate) fn plain(message: impl Into<String>) -> Misuse {
        Misuse {
            message: message.into(),
            shows_usage: false,
        }
    }
}

/// The flags that were given.
#[derive(Debug, Default)]
pub(crate) struct Parsed {
    values: BTreeMap<&'static str, Vec<Option<String>>>,
}

impl Script {
    /// Reads the arguments of a call. None at all is a call for help.
    pub(crate) fn parse(&self, arguments: &[String]) -> Result<Parsed, Misuse> {
        if arguments.is_empty() {
            return Err(Misuse::with_usage(self.about));
        }
        let mut parsed = Parsed::default();
        let mut rest = arguments.iter().peekable();
        while let Some(argument) = rest.next() {
            let Some(given) = argument.strip_prefix("--").or(argument.strip_prefix('-')) else {
                return Err(Misuse::with_usage(format!(
                    "Found non-option argument: {argument}"
                )));
            };
            let (name, attached) = match given.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (given, None),
            };
            let Some(flag) = self.all_flags().find(|flag| flag.name == name) else {
                return Err(self.mistake(
                    &format!("{name} is not a recognized option"),
                    &format!("unrecognized arguments: '--{name}'"),
                ));
            };
            let value = match flag.value {
                Value::None => None,
                Value::Required(_) => match attached.or_else(|| rest.next().cloned()) {
                    Some(value) => Some(value),
                    None => {
                        return Err(self.mistake(
                            &format!("Option {name} requires an argument"),
                            &format!("argument --{name}: expected one argument"),
                        ));
                    }
                },
                Value::Several(_) => {
                    let mut values: Vec<Option<String>> = attached.into_iter().map(Some).collect();
                    while let Some(value) = rest.next_if(|next| !next.starts_with('-')) {
                        values.push(Some(value.clone()));
                    }
                    if values.is_empty() {
                        return Err(self.mistake(
                            &format!("Option {name} requires an argument"),
                            &format!("argument --{name}: expected at least one argument"),
                        ));
                    }
                    parsed.values.insert(flag.name, values);
                    continue;
                }
                Value::Optional(_) => {
                    attached.or_else(|| rest.next_if(|next| !next.starts_with('-')).cloned())
                }
            };
            parsed.values.entry(flag.name).or_default().push(value);
        }
        self.apply_removed_flags(&mut parsed);
        Ok(parsed)
    }

    fn apply_removed_flags(&self, parsed: &mut Parsed) {
        for flag in self.all_flags().filter(|flag| flag.removed.is_some()) {
            let Some(values) = parsed.values.get(flag.name).cloned() else {
                continue;
            };
            eprintln!("note: Kafka has removed --{}. {}", flag.name, flag.description());
            if let Some(Removed::ReplacedBy(successor)) = flag.removed {
                parsed.values.entry(successor).or_insert(values);
            }
        }
    }

    /// Its flags as clap describes a command: for listing them, not for parsing.
    pub(crate) fn syntax(&self) -> clap::Command {
        let names: BTreeSet<_> = self.all_flags().map(|flag| flag.name).collect();
        let flags = names.into_iter().map(|name| clap::Arg::new(name).long(name));
        clap::Command::default().disable_help_flag(true).args(flags)
    }

    fn all_flags(&self) -> impl Iterator<Item = &Flag> {
        self.flags.iter().copied().flatten().chain(&COMMON)
    }

    /// A mistake in the words of the script's parser.
    fn mistake(&self, jopt_simple: &str, argparse4j: &str) -> Misuse {
        Misuse::with_usage(match self.program {
            Some(program) => format!("{program}: error: {argparse4j}"),
            None => jopt_simple.to_owned(),
        })
    }

    /// Reports a mistake.
    pub(crate) fn refuse(&self, misuse: &Misuse) -> ExitCode {
        eprintln!("{}", misuse.message);
        if misuse.shows_usage {
            eprint!("{}", self.usage());
        }
        ExitCode::FAILURE
    }

    /// The list of flags, in two columns.
    fn usage(&self) -> String {
        const LEFT: usize = 41;
        const RIGHT: usize = 60;
        let mut flags: Vec<&Flag> = self.all_flags().collect();
        flags.sort_by_key(|flag| flag.name);
        let mut usage = format!("{:LEFT$}Description\n{:LEFT$}-----------\n", "Option", "------");
        for flag in flags {
            let name = match flag.value {
                Value::None => format!("--{}", flag.name),
                Value::Required(what) | Value::Several(what) => format!("--{} <{what}>", flag.name),
                Value::Optional(what) => format!("--{} [{what}]", flag.name),
            };
            let mut lines = wrapped(&flag.description(), RIGHT).into_iter();
            let first = lines.next().unwrap_or_default();
            if name.len() < LEFT {
                let _ = writeln!(usage, "{name:LEFT$}{first}");
            } else {
                let _ = writeln!(usage, "{name}\n{:LEFT$}{first}", "");
            }
            for line in lines {
                let _ = writeln!(usage, "{:LEFT$}{line}", "");
            }
        }
        usage
    }
}

fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        if let Some(line) = lines.last_mut()
            && (line.is_empty() || line.len() + 1 + word.len() <= width)
        {
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
            continue;
        }
        lines.push(word.to_owned());
    }
    lines
}

impl Parsed {
    /// Whether a flag was given.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// The value of a flag; the last one where it was given several times.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values
            .get(name)?
            .iter()
            .rev()
            .find_map(|value| value.as_deref())
    }

    /// All values of a flag, in order.
    pub(crate) fn all(&self, name: &str) -> Vec<String> {
        let given = self.values.get(name).map_or(&[][..], Vec::as_slice);
        given.iter().flatten().cloned().collect()
    }

    /// The value of a flag, as a number.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, Misuse> {
        let Some(text) = self.get(name) else {
            return Ok(None);
        };
        let number = text.parse().map(Some);
        number.map_err(|_| Misuse::with_usage(format!("Cannot parse argument '{text}' of option {name}")))
    }

    /// The value of a flag that must be there.
    pub(crate) fn require(&self, name: &str) -> Result<&str, Misuse> {
        self.get(name)
            .ok_or_else(|| Misuse::with_usage(format!("Missing required argument \"[{name}]\"")))
    }

    /// The one of these flags that was given; `Err` with how many there were otherwise.
    pub(crate) fn exactly_one<'a>(&self, names: &[&'a str]) -> Result<&'a str, usize> {
        let given: Vec<&&str> = names.iter().filter(|name| self.has(name)).collect();
        match given.as_slice() {
            [one] => Ok(one),
            several => Err(several.len()),
        }
    }

    /// The one action that was given; `listed` is how the script names them all.
    pub(crate) fn action<'a>(&self, names: &[&'a str], listed: &str) -> Result<&'a str, Misuse> {
        let misuse = |_| Misuse::with_usage(format!("Command must include exactly one action: {listed}"));
        self.exactly_one(names).map_err(misuse)
    }

    /// The values of those flags that were given, each under the key that stands beside it.
    pub(crate) fn as_settings(&self, keys: &[(&str, &str)]) -> Vec<(String, String)> {
        let given = |(flag, key): &(&str, &str)| Some(((*key).to_owned(), self.get(flag)?.to_owned()));
        keys.iter().filter_map(given).collect()
    }

    /// The JSON file that a flag names, as UTF-8. Kafka ignores unknown fields, so they are only warned about.
    pub(crate) fn file(&self, name: &str, shape: Shape) -> anyhow::Result<Vec<u8>> {
        let path = self.require(name)?;
        let json = text::read(path, plan_bytes_max(path))
            .map_err(|error| anyhow::anyhow!("Unable to read file {path}: {}", error.cause))?;
        if let Some(unknown) = shape.unknown_field(&json) {
            eprintln!("warning: {path}: ignoring {unknown}");
        }
        Ok(json.into_bytes())
    }

    /// Refuses a flag beside others that it makes no sense with.
    pub(crate) fn forbid_with(&self, name: &str, others: &[&str]) -> Result<(), Misuse> {
        let conflict = others.iter().find(|other| self.has(name) && self.has(other));
        conflict.map_or(Ok(()), |other| {
            Err(Misuse::with_usage(format!(
                "Option \"[{name}]\" can't be used with option \"[{other}]\""
            )))
        })
    }

    /// Refuses old names beside their new ones; the deprecation of those that were given, by `words`.
    pub(crate) fn renamed(&self, names: &[(&str, &str)], words: &str) -> Result<String, Misuse> {
        let mut warnings = String::new();
        for (old, new) in names.iter().filter(|(old, _)| self.has(old)) {
            if self.has(new) {
                let message = format!("Options --{old} and --{new} cannot be specified together.");
                return Err(Misuse::with_usage(message));
            }
            let _ = writeln!(
                warnings,
                "{words} --{old} is deprecated and will be removed in a future version. Use --{new} instead."
            );
        }
        Ok(warnings)
    }

    /// The settings in a file that `config` names, then those given by `properties` flags, which win.
    pub(crate) fn settings(
        &self,
        config: &[&str],
        properties: &[&str],
    ) -> anyhow::Result<Vec<(String, String)>> {
        let mut settings = broker::config::Given::default();
        for file in config.iter().filter_map(|name| self.get(name)) {
            settings.add_overrides(broker::config::Given::in_file(std::path::Path::new(file))?.properties());
        }
        settings.add_overrides(properties.iter().flat_map(|name| self.all(name)).map(|text| {
            let (key, value) = text.split_once('=').unwrap_or((&text, ""));
            (key.trim().to_owned(), value.to_owned())
        }));
        // Only the tool's own client settings: those of `--add-config-file` go to the cluster as written.
        match config.contains(&COMMAND_CONFIG.name) {
            true => Ok(client_keys::resolved(&settings)?),
            false => Ok(settings.properties().into_iter().collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPT: Script = Script {
        about: "For a test.",
        flags: &[&[
            flag("list", "List."),
            option(
                "topic",
                "String: topic",
                "The topic, of which there is much to say, so that this line is broken.",
            ),
            optional("state", "String", "The state."),
        ]],
        program: None,
        run: |_| Ok(()),
    };

    fn parse(line: &str) -> Result<Parsed, Misuse> {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        SCRIPT.parse(&arguments)
    }

    #[test]
    fn values_are_taken_in_both_forms_and_several_times() {
        let parsed = parse("--topic a --list --topic=b=c --state --list").unwrap();
        assert_eq!(parsed.all("topic"), ["a", "b=c"]);
        assert_eq!(parsed.get("topic"), Some("b=c"));
        assert!(parsed.has("state") && parsed.get("state").is_none());
        assert_eq!(parse("--state stable").unwrap().get("state"), Some("stable"));
    }

    #[test]
    fn mistakes_are_named_as_the_scripts_name_them() {
        let message = |line: &str| parse(line).unwrap_err().to_string();
        assert_eq!(message("--frob"), "frob is not a recognized option");
        assert_eq!(message("--topic"), "Option topic requires an argument");
        assert_eq!(message(""), "For a test.");
        assert!(message("frob").contains("frob"));
    }

    #[test]
    fn the_usage_is_two_columns_in_order() {
        let usage = SCRIPT.usage();
        let expected = "\
Option                                   Description
------                                   -----------
--help                                   Print usage information.
--list                                   List.
--state [String]                         The state.
--topic <String: topic>                  The topic, of which there is much to say, so that this line
                                         is broken.
--version                                Print the compatible Kafka version.
";
        assert_eq!(usage, expected);
    }
}
