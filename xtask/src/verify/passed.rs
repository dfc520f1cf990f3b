//! Which steps have passed on which inputs, so that an unchanged step is not run again and an interrupted gate resumes.

use crate::build::target_dir;
use crate::run::{git, output, root};
use anyhow::Result;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::process::Command;

/// Every step depends on the code that runs it.
const ALWAYS: &str = "xtask/";
/// The record of the whole gate, beside those of its steps.
const COMMIT: &str = "commit";

/// The files of the tree that git does not ignore, each with a hash of its content.
pub(super) struct Tree {
    compiler: String,
    files: Vec<(String, String)>,
}

impl Tree {
    /// Fails outside a git checkout.
    pub(super) fn read() -> Result<Tree> {
        let listed = git(&["ls-files", "-z", "--cached", "--others", "--exclude-standard"])?;
        let paths: Vec<&str> = listed
            .split('\0')
            .filter(|it| root().join(it).is_file())
            .collect();
        let mut files = Vec::new();
        for some in paths.chunks(500) {
            let hashes = git(&[&["hash-object", "--"], some].concat())?;
            files.extend(
                some.iter()
                    .zip(hashes.lines())
                    .map(|(path, hash)| (path.to_string(), hash.to_owned())),
            );
        }
        files.sort();
        let compiler = output(Command::new("rustc").current_dir(root()).arg("--version"))?;
        Ok(Tree { compiler, files })
    }

    /// Changes with the compiler, and with each file whose path starts with one of `inputs`.
    pub(super) fn key(&self, inputs: &[&str]) -> String {
        let is_input = |path: &str| {
            inputs
                .iter()
                .chain([&ALWAYS])
                .any(|start| path.starts_with(start))
        };
        let mut hasher = DefaultHasher::new();
        self.compiler.hash(&mut hasher);
        for file in self.files.iter().filter(|(path, _)| is_input(path)) {
            file.hash(&mut hasher);
        }
        format!("{:016x}", hasher.finish())
    }
}

fn record_of(step: &str) -> PathBuf {
    target_dir().join("gate").join(step)
}

pub(super) fn has_passed(step: &str, key: &str) -> bool {
    fs::read_to_string(record_of(step)).is_ok_and(|passed| passed == key)
}

pub(super) fn note(step: &str, key: &str) -> Result<()> {
    fs::create_dir_all(target_dir().join("gate"))?;
    Ok(fs::write(record_of(step), key)?)
}

/// A step that fails must not be skipped for an earlier pass on the same inputs.
pub(super) fn forget(step: &str) -> Result<()> {
    note(step, "")
}

/// The commit on which the whole gate passed last.
pub(super) fn commit() -> Option<String> {
    fs::read_to_string(record_of(COMMIT)).ok()
}

pub(super) fn note_commit() -> Result<()> {
    git(&["rev-parse", "HEAD"]).map_or(Ok(()), |commit| note(COMMIT, commit.trim()))
}

#[cfg(test)]
mod tests {
    use super::Tree;

    #[test]
    fn a_key_follows_its_inputs_and_nothing_else() {
        let key = |compiler: &str, files: &[(&str, &str)]| {
            let files = files.iter().map(|&(path, hash)| (path.into(), hash.into()));
            let tree = Tree {
                compiler: compiler.into(),
                files: files.collect(),
            };
            tree.key(&["core/"])
        };
        let before = key("1", &[("core/a", "x")]);
        assert_eq!(key("1", &[("core/a", "x"), ("docs/a", "x")]), before);
        for changed in [
            key("2", &[("core/a", "x")]),
            key("1", &[("core/a", "y")]),
            key("1", &[("core/b", "x")]),
            key("1", &[]),
            key("1", &[("core/a", "x"), ("xtask/a", "x")]),
        ] {
            assert_ne!(changed, before);
        }
    }
}
