//! What is served over HTTP, judged from outside: the console in a browser, the registry and the REST proxy by other
//! people's clients, and the engine for SQL.

use crate::build::{self, target_dir};
use crate::ledger::Ledger;
use crate::run::{cargo, root, run};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// The binary that `GRACCHUS` names, or else an optimised build.
pub(crate) fn binary() -> Result<PathBuf> {
    match std::env::var_os("GRACCHUS") {
        Some(named) => fs::canonicalize(named).context("GRACCHUS names no file"),
        None => Ok(build::judged()?.join("gracchus")),
    }
}

/// The browser that the tests of the console start.
pub(crate) fn chromium() -> String {
    std::env::var("CHROMIUM").unwrap_or_else(|_| "/usr/bin/chromium".to_owned())
}

fn in_console(program: &str, arguments: &str) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir(root().join("console"))
        .args(arguments.split_whitespace());
    command
}

fn install() -> Result<()> {
    run(&mut in_console("npm", "ci --no-audit --no-fund"))
}

/// For the gate: types, lints, form, and whether the embedded pages are those of the sources.
pub(crate) fn check_sources() -> Result<()> {
    install()?;
    run(&mut in_console("npm", "run check"))
}

/// For the gate: the browser on one node.
pub(crate) fn check_console() -> Result<()> {
    if !root().join("console/node_modules").exists() {
        install()?;
    }
    run(in_console("npm", "test")
        .env("GRACCHUS", build::as_tested()?.join("gracchus"))
        .env("NODES", "1"))
}

/// `console [--nodes N]`, `console --speed [PART..]` and `console --screenshots`.
pub(crate) fn console(arguments: &[String]) -> Result<()> {
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (script, nodes, parts) = match words.as_slice() {
        [] => ("test", "1", [].as_slice()),
        ["--nodes", nodes] if nodes.parse::<u8>().is_ok_and(|it| it == 1 || it >= 3) => {
            ("test", *nodes, [].as_slice())
        }
        ["--speed", parts @ ..] => ("speed", "1", parts),
        ["--screenshots"] => ("screenshots", "3", [].as_slice()),
        _ => bail!("console takes one of --nodes N (1, or 3 and more), --speed [PART..] and --screenshots"),
    };
    if !root().join("console/node_modules").exists() {
        install()?;
    }
    let mut command = in_console("npm", "run --silent");
    command.args([script, "--"]).args(parts);
    command.env("GRACCHUS", binary()?).env("NODES", nodes);
    match script {
        "screenshots" => run(&mut command),
        _ => Ledger::open("console")?.run(&mut command, arguments),
    }
}

/// `gracchus dev` on free ports with no data, until it is dropped.
struct Dev {
    process: Child,
    folder: PathBuf,
    bootstrap: String,
    url: String,
}

impl Dev {
    fn start() -> Result<Dev> {
        let folder = target_dir().join(format!("dev-{}", std::process::id()));
        let mut command = Command::new(binary()?);
        command.args(["dev", "--port", "0", "--data-dir"]).arg(&folder);
        let mut dev = Dev {
            process: command.stdout(Stdio::piped()).spawn()?,
            folder,
            bootstrap: String::new(),
            url: String::new(),
        };
        let mut said = BufReader::new(dev.process.stdout.take().context("no output")?);
        while dev.url.is_empty() {
            let mut line = String::new();
            ensure!(
                said.read_line(&mut line)? > 0,
                "the node ended before it named its console"
            );
            let mut words = line.split([' ', ';', '\n']);
            if let Some(url) = words.clone().find(|word| word.starts_with("http://")) {
                url.clone_into(&mut dev.url);
            } else if words.next() == Some("serving") {
                words.next().unwrap_or_default().clone_into(&mut dev.bootstrap);
            }
        }
        std::thread::spawn(move || io::copy(&mut said, &mut io::stderr()));
        Ok(dev)
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
        let _ = fs::remove_dir_all(&self.folder);
    }
}

fn peer(path: &str) -> Command {
    Command::new(root().join("testing/conformance/peers").join(path))
}

/// Karapace's tests, which get the arguments, and Confluent's serializers. Each has its row, whatever the others found.
pub(crate) fn registry(arguments: &[String]) -> Result<()> {
    let (ledger, dev) = (Ledger::open("registry")?, Dev::start()?);
    let results = ["karapace.py", "confluent.py", "java"].map(|name| {
        let mut command = peer(&format!("registry/{name}"));
        command.args(["--registry", &dev.url]);
        match name {
            "karapace.py" => command.args(arguments),
            _ => command.args(["--bootstrap", &dev.bootstrap]),
        };
        ledger.run(&mut command, &[name.to_owned()])
    });
    results.into_iter().collect()
}

/// The examples of kafka-rest's documentation, by curl as they are printed.
pub(crate) fn rest(arguments: &[String]) -> Result<()> {
    let (ledger, dev) = (Ledger::open("rest")?, Dev::start()?);
    let mut command = peer("rest/examples.py");
    command.args(["--url", &dev.url]).args(arguments);
    ledger.run(&mut command, &["examples.py".to_owned()])
}

/// The workspace `sql/`, which the gate leaves out for the time it takes to build; then the console with that engine.
pub(crate) fn sql() -> Result<()> {
    let ledger = Ledger::open("sql")?;
    let result = check_sql();
    let figures = match &result {
        Ok(()) => "fmt, clippy, tests, and the console with the engine".to_owned(),
        Err(error) => error.to_string(),
    };
    ledger.note("", result.is_ok(), &figures)?;
    result
}

fn check_sql() -> Result<()> {
    let workspace = root().join("sql");
    for check in [
        "fmt --all --check",
        "clippy --all-targets --locked -- -D warnings",
        "test --locked",
        "build --locked",
    ] {
        run(cargo(check).current_dir(&workspace)).with_context(|| format!("cargo {check}"))?;
    }
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    run(
        cargo("test --locked --package gracchus-console --test it -- --ignored real_engine")
            .env("GRACCHUS_SQL", workspace.join(target).join("debug/gracchus-sql")),
    )
    .context("the console with the engine")
}
