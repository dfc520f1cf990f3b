//! `docs/reference`: pages the binary writes about itself from its own tables, so that they cannot drift; and the
//! page of features.

use crate::run::{output, root};
use crate::{build, features};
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
    for (file, text) in pages(&build::as_tested()?.join("gracchus"))? {
        fs::write(folder().join(file), text)?;
    }
    Ok(())
}

/// Whether the pages in the tree are what the binary would write.
pub(crate) fn check() -> Result<()> {
    for (file, text) in pages(&build::as_tested()?.join("gracchus"))? {
        let path = folder().join(file);
        let present = fs::read_to_string(&path).unwrap_or_default();
        if present != text {
            let line = present
                .lines()
                .zip(text.lines())
                .position(|(old, new)| old != new);
            bail!(
                "docs/reference/{file} is not current (line {}): run cargo xtask docs",
                line.unwrap_or_else(|| present.lines().count().min(text.lines().count())) + 1
            );
        }
    }
    Ok(())
}

fn folder() -> PathBuf {
    root().join("docs/reference")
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
