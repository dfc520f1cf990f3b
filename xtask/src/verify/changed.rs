//! What a branch has changed, and which tests that concerns.

use super::passed;
use crate::run::{git, root};
use crate::tidy::{PREFIX, Package};
use anyhow::Result;

/// The table of the pages that are followed, with the test of each.
const BOOK: &str = "crates/cli/tests/it/book/mod.rs";
/// The tests that read every page.
const OF_ALL_PAGES: [&str; 3] = ["book::links::", "book::each_block", "book::commands_that"];

/// The packages whose tests cover files outside them.
const READERS: [(&str, &[&str]); 9] = [
    ("console/src/api/", &["console", "views"]),
    ("core/wire-derive/", &["wire"]),
    ("deploy/", &["cli"]),
    ("docs/operations/metrics.md", &["broker"]),
    ("server/", &["broker"]),
    ("testing/conformance/peers/", &["suites"]),
    ("tools/", &["cli"]),
    ("tests/golden/", &["storage", "broker", "log-dump", "cli"]),
    ("tests/released/", &["cli", "streams"]),
];

/// The files that differ from the base, committed or not. Where there are none, those of the last commit.
pub(super) fn paths() -> Result<Vec<String>> {
    let since = |base: &str| git(&["diff", "-z", "--name-only", "--no-renames", base]);
    let mut base = base()?;
    let mut paths = since(&base)? + &git(&["ls-files", "-z", "--others", "--exclude-standard"])?;
    // A shallow clone has no parent.
    if let Some(last) = paths.is_empty().then(|| since("HEAD^").ok()).flatten() {
        (base, paths) = ("HEAD^".to_owned(), last);
    }
    let paths: Vec<String> = paths.split_terminator('\0').map(str::to_owned).collect();
    eprintln!("files that differ from {base}: {}", paths.len());
    Ok(paths)
}

/// The merge base with main. On main itself, or without it, the ancestor on which the whole gate passed last; or else `HEAD`.
fn base() -> Result<String> {
    let head = git(&["rev-parse", "HEAD"])?;
    let merge_base = |other: &str| git(&["merge-base", "HEAD", other]).ok();
    let base = ["origin/main", "main"].into_iter().find_map(merge_base);
    let base = base.filter(|base| *base != head);
    let base = base.or_else(|| merge_base(&passed::commit()?));
    Ok(base.unwrap_or(head).trim().to_owned())
}

/// The packages that these files belong to, and those whose tests use one of them as a fixture.
pub(super) fn packages<'a>(packages: &'a [Package], changed: &[String]) -> Vec<&'a str> {
    let concerns_all = |path: &String| path.starts_with("Cargo.") || path.starts_with("rust-toolchain");
    let is_changed = |package: &Package| {
        let folder = format!("{}/", package.folder);
        changed
            .iter()
            .any(|path| concerns_all(path) || path.starts_with(&folder))
    };
    let direct: Vec<String> = packages
        .iter()
        .filter(|it| is_changed(it))
        .map(|it| format!("{PREFIX}{}", it.name))
        .collect();
    let reads_changed = |package: &Package| {
        let mut read = READERS
            .iter()
            .filter(|(_, readers)| readers.contains(&&*package.name));
        read.any(|(start, _)| changed.iter().any(|path| path.starts_with(start)))
    };
    let is_concerned = |it: &&Package| {
        is_changed(it) || reads_changed(it) || it.test_dependencies.iter().any(|name| direct.contains(name))
    };
    packages
        .iter()
        .filter(is_concerned)
        .map(|it| it.name.as_str())
        .collect()
}

/// The names of the tests that read these pages, or their starts.
pub(super) fn book_tests(pages: &[&str]) -> Result<Vec<String>> {
    let book = std::fs::read_to_string(root().join(BOOK))?;
    let own = book.lines().filter_map(|line| {
        let (test, page) = line.trim().strip_suffix("\",")?.split_once(": \"")?;
        pages.contains(&page).then(|| format!("book::{test}"))
    });
    Ok(own.chain(OF_ALL_PAGES.map(str::to_owned)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(folder: &str, dependencies: &[&str], test_dependencies: &[&str]) -> Package {
        let owned = |names: &[&str]| names.iter().map(|name| format!("{PREFIX}{name}")).collect();
        Package {
            name: folder.rsplit('/').next().unwrap().to_owned(),
            folder: folder.to_owned(),
            is_core: false,
            dependencies: owned(dependencies),
            test_dependencies: owned(test_dependencies),
        }
    }

    #[test]
    fn a_change_concerns_its_package_and_the_tests_that_use_it() {
        let all = [
            package("core/wire", &[], &[]),
            package("crates/broker", &["wire"], &["testkit"]),
            package("testing/testkit", &[], &[]),
            package("crates/cli", &["broker"], &[]),
        ];
        let by = |path: &str| packages(&all, &[path.to_owned()]);
        assert_eq!(by("core/wire/src/lib.rs"), ["wire"]);
        assert_eq!(by("testing/testkit/src/lib.rs"), ["broker", "testkit"]);
        assert!(by("core/wiretap/src/lib.rs").is_empty());
        assert_eq!(by("core/wire-derive/src/lib.rs"), ["wire"]);
        assert_eq!(by("tests/golden/data.tar.gz"), ["broker", "cli"]);
        assert!(by("README.md").is_empty());
        assert_eq!(by("Cargo.lock").len(), 4);
    }

    #[test]
    fn a_changed_page_is_followed_by_its_own_test() {
        let tests = book_tests(&["README.md", "docs/contributing/rules.md"]).unwrap();
        assert_eq!(tests[0], "book::the_readme_can_be_followed");
        assert_eq!(tests[1..], OF_ALL_PAGES);
    }
}
