//! Keeps released programs working: every name in the lists of `tests/released` must still exist.
//!
//! The current names come from what the tests have built, so nothing is compiled for this. Only names are compared, not
//! signatures or behaviour.

mod library;
mod literals;
mod routes;

use crate::build;
use crate::run::{output, root};
use crate::tidy::Source;
use crate::verify::tools::{self, PYTHON};
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The lines of a list.
type Names = BTreeSet<String>;

/// Fails if a released name is gone.
pub(crate) fn check() -> Result<()> {
    let mut gone = Vec::new();
    for (file, current) in current()? {
        let released = read(&path_of(file))?;
        gone.extend(
            released
                .difference(&current)
                .map(|name| format!("{file}: {name}")),
        );
    }
    ensure!(
        gone.is_empty(),
        "released names are gone; keep each as an alias or a re-export (docs/contributing/releases.md):\n{}",
        gone.join("\n")
    );
    Ok(())
}

/// Adds the current names to the lists.
pub(crate) fn extend() -> Result<()> {
    // A release without the Python names would leave the new ones unguarded.
    tools::require(PYTHON)?;
    for (file, current) in current()? {
        eprintln!("{file}: {} added", add(&path_of(file), current)?);
    }
    Ok(())
}

/// Each list's file, and the names that exist now.
fn current() -> Result<Vec<(&'static str, Names)>> {
    let built = match std::env::var_os("GRACCHUS_BUILT") {
        Some(directory) => PathBuf::from(directory),
        None => build::as_tested()?,
    };
    let binary = built.join("gracchus");
    let reference = |page| printed(Command::new(&binary).args(["reference", page]));
    let sources = Source::read_tree(&root())?;
    let released_routes = read(&path_of("routes.txt"))?;
    let mut lists = vec![
        ("commands.txt", reference("commands")?),
        ("keys.txt", &reference("keys")? | &literals::keys(&sources)),
        ("metrics.txt", literals::metrics(&sources)),
        ("routes.txt", routes::served(&binary, &sources, &released_routes)?),
        ("rust.txt", library::items(&built)?),
    ];
    if tools::has(PYTHON)? {
        let script = root().join("crates/python/tests/public_names.py");
        lists.push((
            "python.txt",
            printed(Command::new("python3").arg(script).arg(&built))?,
        ));
    }
    Ok(lists)
}

fn printed(command: &mut Command) -> Result<Names> {
    Ok(output(command)?.lines().map(str::to_owned).collect())
}

fn path_of(file: &str) -> PathBuf {
    root().join("tests/released").join(file)
}

fn read(path: &Path) -> Result<Names> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(text.lines().map(str::to_owned).collect())
}

/// Adds names to a list, and returns how many are new. It never removes one.
fn add(path: &Path, current: Names) -> Result<usize> {
    let mut names = read(path)?;
    let before = names.len();
    names.extend(current);
    fs::write(
        path,
        names.iter().flat_map(|name| [name, "\n"]).collect::<String>(),
    )?;
    Ok(names.len() - before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extending_a_list_sorts_it_and_keeps_names_that_are_gone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "gone\nkept\n").unwrap();
        let current = Names::from(["kept".to_owned(), "added".to_owned()]);
        assert_eq!(add(file.path(), current).unwrap(), 1);
        assert_eq!(fs::read_to_string(&file).unwrap(), "added\ngone\nkept\n");
    }
}
