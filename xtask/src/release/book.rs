//! The manual as a searchable book. Its contents are the tables of `docs/README.md`.

use super::{Release, VERSION, gzip, install, staging};
use crate::run::{git, root, run};
use anyhow::Result;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::{Component, Path, PathBuf};

const INDEX: &str = "docs/README.md";
/// The default preprocessors would rename each README.md, but not the links to it.
const SETTINGS: &str = "[book]\ntitle = \"Gracchus\"\n[build]\ncreate-missing = false\nuse-default-preprocessors = false\n\
                        [output.html]\nsmart-punctuation = false\n[output.html.print]\nenable = false\n";

pub(super) fn pack(release: &Release) -> Result<()> {
    let (stage, name) = (staging("book")?, format!("gracchus-{VERSION}-book"));
    let source = stage.join("src");
    let (summary, pages) = contents(&fs::read_to_string(root().join(INDEX))?)?;
    let pictures = git(&["ls-files", "docs/*.webp", "docs/*.png", "docs/*.svg"])?;
    let mut files = pages.clone();
    files.extend(pictures.lines().map(PathBuf::from));
    for file in &files {
        install(&root().join(file), &source.join(file))?;
    }
    for page in &pages {
        let text = fs::read_to_string(source.join(page))?;
        fs::write(source.join(page), without_outside_links(&text, page, &files))?;
    }
    fs::write(source.join("SUMMARY.md"), summary)?;
    fs::write(stage.join("book.toml"), SETTINGS)?;
    let mut mdbook = release.tool("mdbook")?;
    run(mdbook
        .arg("build")
        .arg(&stage)
        .arg("--dest-dir")
        .arg(stage.join(&name)))?;
    let archive = release.artefact("book.tar");
    run(release.tar(&stage, &archive, "--create").arg(name))?;
    gzip(&archive)
}

/// mdBook's `SUMMARY.md`, and the pages that it names.
fn contents(index: &str) -> Result<(String, BTreeSet<PathBuf>)> {
    let mut summary = format!("[Gracchus](README.md)\n[Contents]({INDEX})\n\n");
    let mut pages = BTreeSet::from(["README.md", INDEX].map(PathBuf::from));
    for line in index.lines() {
        if let Some(part) = line.strip_prefix("## ") {
            writeln!(summary, "\n# {part}\n")?;
        }
        for (title, target) in links(line).filter(|(_, target)| target.ends_with(".md")) {
            let page = resolve(Path::new(INDEX), target);
            if pages.insert(page.clone()) {
                writeln!(summary, "- [{title}]({})", page.display())?;
            }
        }
    }
    Ok((summary, pages))
}

/// A link to source code has no target in the book, so its path becomes text.
fn without_outside_links(text: &str, page: &Path, files: &BTreeSet<PathBuf>) -> String {
    let mut rewritten = text.to_owned();
    for (title, target) in text.lines().flat_map(links) {
        let file = resolve(page, target.split('#').next().unwrap_or_default());
        if target.starts_with('#') || files.contains(&file) || !root().join(&file).exists() {
            continue;
        }
        let path = file.display().to_string();
        let plain = match path.ends_with(title.trim_matches('`')) {
            true => format!("`{path}`"),
            false => format!("{title} (`{path}`)"),
        };
        rewritten = rewritten.replace(&format!("[{title}]({target})"), &plain);
    }
    rewritten
}

/// The text and the target of each inline link.
fn links(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.match_indices("](").filter_map(|(middle, _)| {
        let (_, title) = line[..middle].rsplit_once('[')?;
        let (target, _) = line[middle + 2..].split_once(')')?;
        Some((title, target))
    })
}

/// The path of a link's target from the root of the repository.
fn resolve(page: &Path, target: &str) -> PathBuf {
    let mut path = page.parent().map(Path::to_owned).unwrap_or_default();
    for component in Path::new(target).components() {
        match component {
            Component::ParentDir => _ = path.pop(),
            Component::Normal(name) => path.push(name),
            _ => {}
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_is_listed_once_and_links_to_other_files_become_text() {
        let index = "## Use\n| [Logs](logs.md) | see [code](../xtask) and [again](logs.md) |\n";
        let (summary, pages) = contents(index).unwrap();
        assert!(
            summary.ends_with("# Use\n\n- [Logs](docs/logs.md)\n"),
            "{summary}"
        );
        let text =
            "[a](logs.md#json), [b](#c), [d](https://example.com), [tasks](../xtask), [LICENSE](../LICENSE)";
        assert_eq!(
            without_outside_links(text, Path::new(INDEX), &pages),
            "[a](logs.md#json), [b](#c), [d](https://example.com), tasks (`xtask`), `LICENSE`"
        );
    }
}
