//! Limits the size of a crate, and keeps the top-level modules of the server's crates and of large crates free of import cycles.
//!
//! It follows `crate::MODULE` paths, and `super::MODULE` in top-level files. A re-export from the crate's root hides an import.

use super::{Complaint, Package, Source};
use std::collections::{BTreeMap, BTreeSet};

/// The most lines in a crate's `src`, with comments and unit tests.
const CRATE_LINES_MAX: usize = 25_000;
/// From this many lines on, a crate is checked for cycles.
const LARGE_CRATE_LINES: usize = 10_000;

/// The modules that each module imports.
type Imports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

pub(super) fn check(packages: &[Package], sources: &[Source]) -> Vec<Complaint> {
    let complaints = packages.iter().map(|it| check_crate(&it.folder, sources));
    complaints.flatten().collect()
}

fn check_crate(directory: &str, sources: &[Source]) -> Vec<Complaint> {
    let src = format!("{directory}/src/");
    let files = sources
        .iter()
        .filter_map(|it| Some((it.path.strip_prefix(&src)?, it)));
    let files: Vec<(&str, &Source)> = files.collect();
    let lines: usize = files.iter().map(|(_, it)| it.text.lines().count()).sum();
    let mut complaints = Vec::new();
    if lines > CRATE_LINES_MAX {
        let words = format!("{lines} lines, and the limit is {CRATE_LINES_MAX}: split the crate");
        complaints.push(Complaint::new("crate-size", directory, words));
    }
    let is_server = directory.starts_with("server/") || directory == "crates/broker";
    if is_server || lines >= LARGE_CRATE_LINES {
        let imports = imports(&files);
        let cyclic: Vec<&str> = imports
            .keys()
            .copied()
            .filter(|it| is_in_cycle(&imports, it))
            .collect();
        if !cyclic.is_empty() {
            let words = format!("these modules import each other: {}", cyclic.join(", "));
            complaints.push(Complaint {
                size: Some(cyclic.len()),
                ..Complaint::new("module-cycle", directory, words)
            });
        }
    }
    complaints
}

fn imports<'a>(files: &[(&'a str, &'a Source)]) -> Imports<'a> {
    let mut imports = Imports::new();
    for (path, source) in files {
        let (module, rest) = path.split_once(['/', '.']).unwrap_or_default();
        let is_top_level = matches!(rest, "rs" | "mod.rs");
        let paths = source
            .after("crate::")
            .chain(source.after("super::").filter(|_| is_top_level));
        let others = paths.flat_map(first_segments).filter(|it| *it != module);
        imports.entry(module).or_default().extend(others);
    }
    imports
}

/// The first name of the path that a text starts with, or of each path in its braces.
fn first_segments(text: &str) -> Vec<&str> {
    fn name(text: &str) -> &str {
        let mut names = text
            .trim_start()
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        names.next().unwrap_or_default()
    }
    if !text.starts_with('{') {
        return vec![name(text)];
    }
    let (mut names, mut depth) = (Vec::new(), 0);
    for (at, c) in text.char_indices() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        match (c, depth) {
            (_, 0) => break,
            ('{' | ',', 1) => names.push(name(&text[at + 1..])),
            _ => {}
        }
    }
    names
}

fn is_in_cycle(imports: &Imports<'_>, start: &str) -> bool {
    let (mut seen, mut next) = (BTreeSet::new(), vec![start]);
    while let Some(module) = next.pop() {
        let imported = imports.get(module).into_iter().flatten().copied();
        next.extend(imported.filter(|it| seen.insert(*it)));
    }
    seen.contains(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(directory: &str, files: &[(&str, &str)]) -> Vec<String> {
        let source = |(path, text): &(&str, &str)| Source::new(format!("{directory}/src/{path}"), *text);
        let sources: Vec<Source> = files.iter().map(source).collect();
        check_crate(directory, &sources)
            .into_iter()
            .map(|it| it.words)
            .collect()
    }

    #[test]
    fn a_cycle_is_reported_with_its_modules_alone() {
        let mut files = vec![
            ("a/x.rs", "use crate::{b::{d, E}, F};"),
            ("b.rs", "fn f() { super::c::g() }"),
            ("d.rs", "use crate::a::X;"),
            (
                "c/x.rs",
                "use super::a; // crate::a\n#[cfg(test)]\nmod tests { use crate::a; }",
            ),
            ("c/tests.rs", "use crate::a;"),
        ];
        assert_eq!(words("server/x", &files), [""; 0]);
        files.push(("c/mod.rs", "use crate::a::X;"));
        assert_eq!(
            words("server/x", &files),
            ["these modules import each other: a, b, c"]
        );
        assert_eq!(words("crates/small", &files), [""; 0]);
        let long = "\n".repeat(LARGE_CRATE_LINES);
        files.push(("e.rs", &long));
        assert_eq!(words("crates/large", &files).len(), 1);
    }

    #[test]
    fn a_crate_may_reach_its_limit_but_not_exceed_it() {
        let full = "\n".repeat(CRATE_LINES_MAX);
        assert_eq!(words("crates/x", &[("a.rs", &full)]), [""; 0]);
        let over = words("crates/x", &[("a.rs", &full), ("b/tests.rs", "\n")]);
        assert_eq!(over, ["25001 lines, and the limit is 25000: split the crate"]);
    }
}
