//! A library with `test = false` saves the gate a binary, but a unit test that is added to it would never run.

use super::{Complaint, Package, Source};
use anyhow::Result;
use std::path::Path;

pub(super) fn check(root: &Path, packages: &[Package], sources: &[Source]) -> Result<Vec<Complaint>> {
    let mut complaints = Vec::new();
    for package in packages {
        let manifest = std::fs::read_to_string(root.join(&package.folder).join("Cargo.toml"))?;
        complaints.extend(check_package(&package.folder, &manifest, sources));
    }
    Ok(complaints)
}

fn check_package(directory: &str, manifest: &str, sources: &[Source]) -> Option<Complaint> {
    let src = format!("{directory}/src/");
    let has_test = |it: &&Source| it.path.starts_with(&src) && it.text.contains("#[cfg(test)]");
    let source = sources.iter().find(has_test)?;
    let words = format!("its tests do not run: remove `test = false` from {directory}/Cargo.toml");
    let is_untested = manifest.lines().any(|line| line == "test = false");
    is_untested.then(|| Complaint::new("unrun", &source.path, words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_test_needs_a_test_binary() {
        let sources = [Source::new(
            "a/src/lib.rs".to_owned(),
            "#[cfg(test)]\nmod tests;".to_owned(),
        )];
        assert!(check_package("a", "[lib]\ntest = false", &sources).is_some());
        assert!(check_package("a", "[lib]\ndoctest = false", &sources).is_none());
        assert!(check_package("b", "[lib]\ntest = false", &sources).is_none());
    }
}
