//! `kafka-server-start` and `kafka-storage`: the same flags as this program's own commands, which run.

use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};

use anyhow::Context as _;
use clap::Parser;
use gracchus_commands::server::{self, ServerArgs};
use gracchus_commands::storage::{self, StorageCommand};
use gracchus_terminal::failure;

use super::features::LookUp;

/// The flags of `kafka-server-start` that clap does not see.
pub const SERVER_START_SHELL_FLAGS: [&str; 4] = ["--version", "-daemon", "-name", "-loggc"];

/// Start a node, with the arguments of Kafka's script.
#[derive(Debug, Parser)]
#[command(name = "kafka-server-start")]
pub(super) struct ServerStart {
    #[command(flatten)]
    args: ServerArgs,
}

/// Format log directories, with the arguments of Kafka's script.
#[derive(Debug, Parser)]
#[command(name = "kafka-storage")]
pub(super) enum Storage {
    #[command(flatten)]
    Own(StorageCommand),
    #[command(flatten)]
    LookUp(LookUp),
}

/// Parses arguments; mistakes are reported, with the exit code of a script.
fn parse<P: Parser>(arguments: &[String]) -> Result<P, ExitCode> {
    let command = P::command();
    let line = std::iter::once(command.get_name().to_owned()).chain(arguments.iter().cloned());
    let parsed = command
        .disable_version_flag(true)
        .try_get_matches_from(line)
        .and_then(|matches| P::from_arg_matches(&matches));
    parsed.map_err(|error| {
        let _ = error.print();
        if error.use_stderr() {
            ExitCode::FAILURE
        } else {
            ExitCode::SUCCESS
        }
    })
}

/// Parses arguments and runs a script.
pub(super) fn run<P: Parser>(arguments: &[String], work: impl FnOnce(P) -> anyhow::Result<()>) -> ExitCode {
    match parse(arguments) {
        Ok(script) => failure::exit_code_of_script(work(script)),
        Err(code) => code,
    }
}

pub(super) fn storage(arguments: &[String]) -> ExitCode {
    run(arguments, |script: Storage| match script {
        Storage::Own(command) => storage::run(command),
        Storage::LookUp(look_up) => look_up.run(),
    })
}

pub(super) fn server_start(arguments: &[String]) -> ExitCode {
    let [version, daemon, name, loggc] = SERVER_START_SHELL_FLAGS;
    if arguments.iter().any(|argument| argument == version) {
        println!("{}", super::version());
        return ExitCode::SUCCESS;
    }
    // Flags of the shell script, which come before the file: names and garbage collection are the JVM's matter.
    let mut rest = arguments;
    let mut is_daemon = false;
    loop {
        rest = match rest {
            [flag, rest @ ..] if flag == daemon => {
                is_daemon = true;
                rest
            }
            [flag, _, rest @ ..] if flag == name => rest,
            [flag, rest @ ..] if flag == loggc => rest,
            _ => break,
        };
    }
    match parse::<ServerStart>(rest) {
        Ok(script) if !script.args.has_file() => failure::exit_code_of_script(Err(anyhow::anyhow!(
            "usage: kafka-server-start [-daemon] server.properties [--override KEY=VALUE]..."
        ))),
        Ok(_) if is_daemon => failure::exit_code_of_script(start_daemon(rest)),
        Ok(script) => failure::exit_code_of_script(server::run(&script.args)),
        Err(code) => code,
    }
}

/// Starts a node that goes on by itself; its output goes to `$LOG_DIR/kafkaServer.out`, or `./logs`.
fn start_daemon(arguments: &[String]) -> anyhow::Result<()> {
    use std::os::unix::process::CommandExt as _;

    let folder = std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from);
    std::fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let path = folder.join("kafkaServer.out");
    let out = std::fs::File::create(&path).with_context(|| path.display().to_string())?;
    Command::new(std::env::current_exe()?)
        .arg("server")
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(out.try_clone()?)
        .stderr(out)
        .process_group(0)
        .spawn()?;
    Ok(())
}
