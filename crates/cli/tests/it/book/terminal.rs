//! A reader's terminal: an empty folder, a shell with the built binary in its path, and the nodes that were started there.
//!
//! Ports and `/var/lib` are replaced by ones of its own, in commands, in files and in the output that a page shows.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use regex::{Captures, Regex};
use tempfile::TempDir;

use super::page::{Block, Marker, Prompted, root};
use crate::gracchus::{BINARY, free_port, run, terminate};

/// How long a command may take, and how long one is repeated.
const PATIENCE: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(100);

/// Each command has a shell of its own, which hands its variables on to the next.
const PRELUDE: &str = "set -ae -o pipefail; . ../variables; trap 'export -p > ../variables' EXIT";

/// The commands that serve until Ctrl-C, and whether they choose their port themselves, without a file.
const SERVERS: [(&str, bool); 5] = [
    ("gracchus dev", true),
    ("gracchus cluster up", true),
    ("gracchus server --data-dir", true),
    ("gracchus server", false),
    ("gracchus console", false),
];

/// What they print once they serve.
const SERVING: [&str; 2] = ["; Ctrl-C stops", "Kafka Server started"];

pub(super) struct Terminal {
    folder: TempDir,
    /// Stands for 9092.
    port: u16,
    /// Stands for 8080.
    http_port: u16,
    servers: Vec<Child>,
}

impl Terminal {
    pub(super) fn open() -> Terminal {
        let terminal = Terminal {
            folder: tempfile::tempdir().unwrap(),
            port: free_port(),
            http_port: free_port(),
            servers: Vec::new(),
        };
        std::fs::create_dir_all(terminal.here().join("deploy")).unwrap();
        std::fs::write(terminal.folder.path().join("variables"), "").unwrap();
        for node in 1..=3 {
            let name = format!("deploy/node-{node}.properties");
            terminal.write(&name, &std::fs::read_to_string(root().join(&name)).unwrap());
        }
        terminal
    }

    fn here(&self) -> PathBuf {
        self.folder.path().join("here")
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.here().join(name), self.localized(text)).unwrap();
    }

    fn localized(&self, text: &str) -> String {
        let numbers = Regex::new("[0-9]+").unwrap();
        let text = numbers.replace_all(text, |found: &Captures<'_>| match found[0].parse::<u16>() {
            Ok(port @ (9092..=9095 | 9192..=9195 | 9292..=9295)) => (self.port + (port - 9092)).to_string(),
            Ok(port @ 8080..=8083) => (self.http_port + (port - 8080)).to_string(),
            _ => found[0].to_owned(),
        });
        text.replace("/var/lib/", &format!("{}/", self.here().display()))
    }

    /// Has a program run a line of the shell, with all output in a file.
    fn spawn(&self, mut program: Command, line: &str, output: &Path) -> Child {
        let output = File::create(output).unwrap();
        let binaries = Path::new(BINARY).parent().unwrap().display();
        program
            .args(["-c", &format!("{PRELUDE}\n{line}")])
            .current_dir(self.here())
            .env_clear()
            .env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()))
            .env("TMPDIR", self.folder.path())
            .env("XDG_CONFIG_HOME", self.folder.path().join(".config"))
            .env("GRACCHUS_BOOTSTRAP_SERVER", format!("localhost:{}", self.port))
            .stdin(Stdio::null())
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .spawn()
            .unwrap()
    }

    /// Runs a line to its end; its exit code and all that it printed.
    pub(super) fn execute(&self, line: &str) -> (i32, String) {
        let output = self.folder.path().join("output");
        let mut shell = Command::new("timeout");
        shell.arg(PATIENCE.as_secs().to_string()).arg("bash");
        let status = self.spawn(shell, line, &output).wait().unwrap();
        (status.code().unwrap_or(-1), printed(&output))
    }

    /// Does with a block what its reader would.
    pub(super) fn follow(&mut self, block: &Block) -> Result<(), String> {
        match &block.marker {
            Marker::Skip => {}
            Marker::Needs(program) if self.execute(&format!("command -v {program}")).0 != 0 => {
                assert!(std::env::var_os("CI").is_none(), "CI needs {program}");
            }
            Marker::File(name) => self.write(name, &(block.lines.join("\n") + "\n")),
            marker => {
                for command in block.commands() {
                    let outcome = self.enter(&command, marker);
                    outcome.map_err(|words| format!("$ {}\n{words}", command.text))?;
                }
            }
        }
        Ok(())
    }

    fn enter(&mut self, command: &Prompted, marker: &Marker) -> Result<(), String> {
        let line = self.localized(&command.text);
        let shown = self.localized(&command.shown.join("\n"));
        let server = SERVERS.iter().find(|(start, _)| line.starts_with(start));
        if let Some(&(_, chooses_port)) = server.filter(|_| command.code == 0) {
            let line = match line.starts_with("gracchus dev")
                && !line.contains("console")
                && !line.contains("http.listener")
            {
                true => format!("{line} --console-port {}", self.http_port),
                false => line,
            };
            return match chooses_port && !line.contains("--port") {
                true => self.serve(&format!("{line} --port {}", self.port), &shown),
                false => self.serve(&line, &shown),
            };
        }
        let deadline = Instant::now() + PATIENCE;
        loop {
            let (code, output) = self.execute(&line);
            if code == command.code && fits(&shown, &output) {
                return Ok(());
            }
            if *marker != Marker::Eventually || Instant::now() > deadline {
                let expected = command.code;
                return Err(format!(
                    "ended with {code}, and printed:\n{output}\nthe page has {expected}, and:\n{shown}"
                ));
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// Starts a server, as in a terminal of its own. One that is put in the background waits for others.
    fn serve(&mut self, line: &str, shown: &str) -> Result<(), String> {
        let output = self.folder.path().join(format!("server-{}", self.servers.len()));
        let foreground = format!("exec {}", line.trim_end_matches(" &"));
        let child = self.spawn(Command::new("bash"), &foreground, &output);
        self.servers.push(child);
        if line.ends_with(" &") {
            return Ok(());
        }
        let deadline = Instant::now() + PATIENCE;
        loop {
            let has_ended = self.servers.last_mut().unwrap().try_wait().unwrap().is_some();
            let said = printed(&output);
            if has_ended || Instant::now() > deadline {
                return Err(format!("does not serve, or prints other lines:\n{said}"));
            }
            if SERVING.iter().any(|words| said.contains(words)) && fits(shown, &said) {
                return Ok(());
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// Stops all servers in order.
    pub(super) fn stop(&mut self) {
        self.servers.iter().for_each(terminate);
        for server in &mut self.servers {
            assert!(server.wait().unwrap().success());
        }
        self.servers.clear();
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        for server in &mut self.servers {
            let _ = server.kill();
            let _ = server.wait();
        }
        // The nodes of `cluster up` live without it.
        let cluster = self.here().join("gracchus-cluster");
        for entry in std::fs::read_dir(&cluster).into_iter().flatten().flatten() {
            if let Some(id) = entry.file_name().to_string_lossy().strip_prefix("node-") {
                run(&["cluster", "kill", id, "-d", cluster.to_str().unwrap()], "");
            }
        }
    }
}

fn printed(file: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned()
}

/// The lines that are compared: with one blank between words, and without the warnings that a busy machine adds.
fn compared(text: &str) -> Vec<String> {
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let lines = text.lines().filter(|line| !line.contains("WARN "));
    lines.map(words).filter(|line| !line.is_empty()).collect()
}

/// Whether a command printed what its page shows. `...` is any text, and on a line of its own any lines.
fn fits(shown: &str, output: &str) -> bool {
    let mut pattern = String::new();
    for line in compared(shown) {
        match line.as_str() {
            "..." => pattern.push_str("(?:.*\n)*"),
            _ => pattern.push_str(&(regex::escape(&line).replace(r"\.\.\.", ".*") + "\n")),
        }
    }
    let output = compared(output).join("\n") + "\n";
    pattern.is_empty() || Regex::new(&format!("^{pattern}$")).unwrap().is_match(&output)
}

#[test]
fn output_fits_but_for_blanks_and_what_is_left_out() {
    let output = "A   B\n WARN slow\n1   2.5\n3   4\n";
    for shown in [
        "",
        "A B\n1 2.5\n3 4",
        "A B\n...",
        "...\n1 ...\n...",
        "...\n3 4\n...",
    ] {
        assert!(fits(shown, output), "{shown}");
    }
    for shown in ["A B", "A B\n1 2.6\n3 4", "A ...\n3 4", "...\n3 4\n1 2.5\n..."] {
        assert!(!fits(shown, output), "{shown}");
    }
}

#[test]
fn a_command_that_does_otherwise_than_its_page_says_fails() {
    let mut terminal = Terminal::open();
    for (text, is_right) in [
        ("$ word=one\n$ echo $word\none", true),
        ("$ echo one\ntwo", false),
        ("$ false | cat", false),
        ("$ false # exit code 1", true),
        ("$ true # exit code 1", false),
        ("$ gracchus server missing.properties", false),
    ] {
        let block = Block {
            line: 1,
            marker: Marker::Run,
            lines: text.lines().map(str::to_owned).collect(),
        };
        assert_eq!(terminal.follow(&block).is_ok(), is_right, "{text}");
    }
}
