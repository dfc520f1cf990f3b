//! The public items of the Rust libraries, as rustdoc sees them from another crate.
//!
//! rustdoc documents a one-line crate that re-exports a library that is already built. That takes a second, expands
//! macros and follows re-exports. Its JSON output is unstable, so the names are read from the file names and anchors of
//! its pages, which links all over the web depend on.

use super::Names;
use crate::run::run;
use anyhow::Result;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const LIBRARIES: [&str; 4] = ["client", "schemas", "streams", "test_cluster"];
/// Third-party crates and types that are re-exported: their names are ours to keep, their contents are not.
const FOREIGN: [&str; 6] = [
    "apache_avro",
    "prost",
    "prost_reflect",
    "AvroSchema",
    "AvroValue",
    "Bytes",
];

/// Lines of `PATH KIND`, such as `client::Consumer::poll fn` and `client::Acks impl Clone for Acks`.
pub(super) fn items(built: &Path) -> Result<Names> {
    let mut names = Names::new();
    let dependencies = dependency_directories(built)?;
    for library in LIBRARIES {
        let directory = tempfile::tempdir()?;
        let source = directory.path().join("api.rs");
        fs::write(&source, "#[doc(inline)] pub use library::*;")?;
        let rlib = built.join(format!("libgracchus_{library}.rlib"));
        run(Command::new("rustdoc")
            .args(["--edition=2024", "--cap-lints=allow", "--out-dir"])
            .args([directory.path(), &source])
            .arg(format!("--extern=library={}", rlib.display()))
            .args(
                dependencies
                    .iter()
                    .map(|it| format!("-Ldependency={}", it.display())),
            ))?;
        add_module(&mut names, library, &directory.path().join("api"))?;
    }
    Ok(names)
}

/// Cargo leaves each compiled crate in `build/PACKAGE/HASH/out`.
fn dependency_directories(built: &Path) -> Result<Vec<PathBuf>> {
    let mut directories = Vec::new();
    for package in fs::read_dir(built.join("build"))? {
        for unit in fs::read_dir(package?.path())? {
            directories.push(unit?.path().join("out"));
        }
    }
    Ok(directories)
}

fn add_module(names: &mut Names, module: &str, directory: &Path) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        match file.split('.').collect::<Vec<_>>()[..] {
            // A private module has a directory too, with redirects only.
            [name] if path.join("index.html").exists() => {
                names.insert(format!("{module}::{name} mod"));
                if !FOREIGN.contains(&name) {
                    add_module(names, &format!("{module}::{name}"), &path)?;
                }
            }
            [kind, name, "html"] => {
                let item = format!("{module}::{name}");
                names.insert(format!("{item} {kind}"));
                if !FOREIGN.contains(&name) {
                    names.extend(
                        members(&fs::read_to_string(&path)?)
                            .iter()
                            .map(|it| format!("{item}{it}")),
                    );
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// What the page of an item lists, each as what follows the item's path in a line.
fn members(page: &str) -> Vec<String> {
    let mut members = Vec::new();
    let mut section = "";
    for element in page.split(" id=\"").skip(1) {
        let (id, rest) = element.split_once('"').unwrap_or_default();
        // rustdoc numbers an anchor that it has used before.
        let numbered = id
            .rsplit_once('-')
            .filter(|(_, number)| number.parse::<u32>().is_ok());
        let id = numbered.map_or(id, |(id, _)| id);
        let (attributes, _) = rest.split_once('>').unwrap_or_default();
        if attributes.contains("section-header") && !id.contains('.') {
            section = id;
        }
        if let Some(implemented) = id.strip_prefix("impl-") {
            // The other automatic traits come and go with the compiler.
            let is_kept = match section {
                "synthetic-implementations" => {
                    implemented.starts_with("Send-") || implemented.starts_with("Sync-")
                }
                "trait-implementations" | "foreign-impls" | "implementors" => {
                    !implemented.starts_with("Structural")
                }
                _ => false,
            };
            let header = rest.split("</h3>").next().unwrap_or_default();
            if is_kept && !header.contains(" !") {
                members.push(format!(" {}", unescaped(id)));
            }
        } else if is_own(section) {
            members.extend(member(id));
        }
    }
    members
}

/// Whether a section lists an item's own members, and not those that a trait or `Deref` brings.
fn is_own(section: &str) -> bool {
    ["fields", "variants", "implementations"].contains(&section)
        || section.starts_with("required-")
        || section.starts_with("provided-")
}

fn member(id: &str) -> Option<String> {
    Some(match id.split('.').collect::<Vec<_>>()[..] {
        ["method" | "tymethod", name] => format!("::{name} fn"),
        ["structfield", name] => format!("::{name} field"),
        ["variant", name] => format!("::{name} variant"),
        ["variant", variant, "field", name] => format!("::{variant}::{name} field"),
        ["associatedconstant", name] => format!("::{name} constant"),
        ["associatedtype", name] => format!("::{name} type"),
        _ => return None,
    })
}

/// An anchor as Rust would spell it.
fn unescaped(id: &str) -> String {
    let escapes = [
        ("%3C", "<"),
        ("%3E", ">"),
        ("%26", "&"),
        ("%5B", "["),
        ("%5D", "]"),
        ("+", " "),
        ("-", " "),
    ];
    escapes
        .iter()
        .fold(id.to_owned(), |text, (from, to)| text.replace(from, to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_yields_own_members_and_implementations_that_hold() {
        let page = r#"<h2 id="fields" class="fields section-header"><span id="structfield.a" class="section-header">
            <h2 id="implementations" class="section-header"><section id="impl-T"><section id="method.own-1">
            <h2 id="trait-implementations" class="section-header">
            <section id="impl-From%3Cu8%3E-for-T"><h3>impl From</h3><section id="method.from">
            <h2 id="synthetic-implementations" class="section-header"><section id="impl-Freeze-for-T"><h3>impl</h3>
            <section id="impl-Send-for-T"><h3>impl Send</h3><section id="impl-Sync-for-T"><h3>impl !Sync</h3>
            <h2 id="blanket-implementations" class="section-header"><section id="impl-Any-for-T">"#;
        let expected = [
            "::a field",
            "::own fn",
            " impl From<u8> for T",
            " impl Send for T",
        ];
        assert_eq!(members(page), expected);
    }
}
