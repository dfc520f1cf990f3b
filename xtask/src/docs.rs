//! `docs/generated`: pages the binary writes about itself from its own tables, so that they cannot drift; and the
//! page of features.

use crate::campaign::{build_judged, target_dir};
use crate::features;
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A page and the word after `gracchus reference` that prints it.
const PAGES: &[(&str, &str)] = &[
    ("protocol.md", "protocol"),
    ("configuration.md", "configuration"),
    ("bounds.md", "bounds"),
    ("command-line.md", "command-line"),
];

/// The page that is not the binary's.
const FEATURES: &str = "features.md";

/// Writes that one.
pub(crate) fn write_features() -> Result<()> {
    Ok(fs::write(folder().join(FEATURES), features::page()?)?)
}

/// Writes the pages.
pub(crate) fn write() -> Result<()> {
    fs::create_dir_all(folder())?;
    run(&mut cargo("build --quiet --locked --package gracchus-cli"))?;
    for (file, text) in pages(&target_dir().join("debug/gracchus"))? {
        fs::write(folder().join(file), text)?;
    }
    Ok(())
}

/// Whether the pages in the tree are what the binary would write. The one that the gate builds anyway is asked: that of the
/// tests has other features, and a build of its own takes minutes.
pub(crate) fn check() -> Result<()> {
    for (file, text) in pages(&build_judged()?.join("gracchus"))? {
        let path = folder().join(file);
        let present = fs::read_to_string(&path).unwrap_or_default();
        if present != text {
            let line = present
                .lines()
                .zip(text.lines())
                .position(|(old, new)| old != new);
            bail!(
                "docs/generated/{file} is not current (line {}): run cargo xtask docs",
                line.unwrap_or_else(|| present.lines().count().min(text.lines().count())) + 1
            );
        }
    }
    Ok(())
}

fn folder() -> PathBuf {
    root().join("docs/generated")
}

fn pages(binary: &Path) -> Result<Vec<(&'static str, String)>> {
    PAGES
        .iter()
        .map(|(file, word)| {
            let text = output(Command::new(binary).args(["reference", word]))
                .with_context(|| format!("gracchus reference {word}"))?;
            Ok((*file, text))
        })
        .chain([features::page().map(|text| (FEATURES, text))])
        .collect()
}
