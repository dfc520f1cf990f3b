//! Where the engine is, and how it is started. It gets nothing of this process but two pipes.

use std::env;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use axum::http::StatusCode;
use tokio::process::{Child, Command};
use web::Refusal;

const PROGRAM: &str = "gracchus-sql";
const VARIABLE: &str = "GRACCHUS_SQL";
const INSTALL: &str = "to install it, run `cargo install --locked --path sql` in the Gracchus source tree";

/// The program `gracchus-sql`. By default it is looked for at each query, so that installing it takes no restart: where
/// `GRACCHUS_SQL` says, or else beside the running binary and then in the `PATH`.
#[derive(Clone, Debug, Default)]
pub struct Engine {
    named: Option<PathBuf>,
}

impl Engine {
    /// This program, and no other.
    pub fn at(path: impl Into<PathBuf>) -> Engine {
        Engine {
            named: Some(path.into()),
        }
    }

    /// Its path.
    ///
    /// # Errors
    /// 501 where it is not installed.
    pub fn find(&self) -> Result<PathBuf, Refusal> {
        let variable = || env::var_os(VARIABLE).filter(|it| !it.is_empty());
        let (found, place) = match self.named.clone().or_else(|| variable().map(PathBuf::from)) {
            Some(named) => (
                std::path::absolute(named).ok().filter(|it| is_program(it)),
                "at the path in GRACCHUS_SQL",
            ),
            None => (in_usual_places(), "next to `gracchus` or in PATH"),
        };
        found.ok_or_else(|| {
            let message = format!("SQL engine `{PROGRAM}` not found {place}; {INSTALL}");
            Refusal::new(StatusCode::NOT_IMPLEMENTED, message)
        })
    }

    pub(super) fn start(&self) -> Result<Child, Refusal> {
        Command::new(self.find()?)
            .env_clear()
            .current_dir("/")
            // Ctrl-C is for who started it, and must not look like its death.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| Refusal::unavailable(format!("cannot start `{PROGRAM}`: {error}; {INSTALL}")))
    }
}

fn in_usual_places() -> Option<PathBuf> {
    let beside = env::current_exe().ok().map(|it| it.with_file_name(PROGRAM));
    let path = env::var_os("PATH").unwrap_or_default();
    // Whoever may write to the working directory does not choose what runs.
    let folders = env::split_paths(&path).filter(|it| it.is_absolute());
    let mut places = beside.into_iter().chain(folders.map(|it| it.join(PROGRAM)));
    places.find(|it| is_program(it))
}

fn is_program(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
}
