//! Command lines to paste into a shell. Names are anybody's choice: none may be run, or be taken for a flag.

use client::Client;

/// A word that a shell hands on as it is.
pub fn quoted(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-.,:/=@+%".contains(it);
    // To zsh a leading `=` asks for the path of a command.
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word.to_owned();
    }
    if !word.contains(char::is_control) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    // Pasted as they are, control characters would steer the terminal.
    let byte = |byte: u8| match byte {
        b' '..=b'~' if !b"'\\!".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    };
    format!("$'{}'", String::from_iter(word.bytes().map(byte)))
}

/// `--bootstrap-server` with a broker of this cluster. Without it a pasted command would go to the default address, or to
/// the one in the user's environment.
pub fn bootstrap_option(client: &Client) -> String {
    let known = client
        .metadata()
        .brokers
        .values()
        .next()
        .map(client::Broker::address);
    let address = known.unwrap_or_else(|| client.config().bootstrap_servers.join(","));
    format!("--bootstrap-server {}", quoted(&address))
}

/// A call of `gracchus`.
pub(super) struct Line {
    command: &'static str,
    names: Vec<String>,
    flags: Vec<String>,
    has_name_like_flag: bool,
}

impl Line {
    pub(super) fn new(command: &'static str) -> Line {
        Line {
            command,
            names: Vec::new(),
            flags: Vec::new(),
            has_name_like_flag: false,
        }
    }

    pub(super) fn name(mut self, name: &str) -> Line {
        self.has_name_like_flag |= name.starts_with('-');
        self.names.push(quoted(name));
        self
    }

    pub(super) fn names(self, names: &[String]) -> Line {
        names.iter().fold(self, |line, name| line.name(name))
    }

    /// `KEY=VALUE`, whose value is taken from a variable that has to be set.
    pub(super) fn secret(mut self, key: &str) -> Line {
        let variable = key
            .to_ascii_uppercase()
            .replace(|it: char| !it.is_ascii_alphanumeric(), "_");
        self.names.push(format!(
            "{}\"${{SECRET_{variable}:?}}\"",
            quoted(&format!("{key}="))
        ));
        self
    }

    pub(super) fn flag(mut self, flag: &str) -> Line {
        self.flags.push(format!("--{flag}"));
        self
    }

    pub(super) fn option(mut self, flag: &str, value: &str) -> Line {
        let between = if value.starts_with('-') { '=' } else { ' ' };
        self.flags.push(format!("--{flag}{between}{}", quoted(value)));
        self
    }

    pub(super) fn options(self, flag: &str, values: &[String]) -> Line {
        values.iter().fold(self, |line, value| line.option(flag, value))
    }

    pub(super) fn text(mut self, client: &Client) -> String {
        self.flags.push(bootstrap_option(client));
        let words = match self.has_name_like_flag {
            true => [self.flags, vec!["--".to_owned()], self.names].concat(),
            false => [self.names, self.flags].concat(),
        };
        format!("gracchus {} {}", self.command, words.join(" "))
            .trim_end()
            .to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_hands_each_word_on_as_it_was() {
        for word in [
            "",
            "a b",
            "*",
            "it's",
            "$(id) `id` \\ \"!x\"",
            "~",
            "a\n\u{1b}[201~'\\7é!",
            "=ls",
            "#;&|<>{a,b}",
        ] {
            let line = format!("printf '[%s]' {}", quoted(word));
            assert!(!line.contains(char::is_control));
            let output = std::process::Command::new("bash")
                .args(["-c", &line])
                .output()
                .unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("[{word}]"));
        }
    }
}
