//! Keeps words that Kafka's users do not know out of what they read: messages, help, the console and the manual.

use super::Complaint;
use super::source::Source;
use anyhow::Result;
use std::fs;
use std::path::Path;

/// Words and phrases, and what to write instead. A final `*` matches any ending.
const PRIVATE_WORDS: &[(&str, &str)] = &[
    ("somebody", "the principal, client or member"),
    ("anybody", "any client, or anyone"),
    ("everybody", "all principals, members or nodes"),
    ("nobody", "no client, member or broker"),
    ("whoever", "the principal, client or member"),
    ("stranger*", "untrusted client"),
    ("anew", "again, or reload"),
    ("mend*", "fix, or repair"),
    ("patience", "timeout"),
    ("errand*", "request"),
    ("folder*", "directory"),
    ("believe*", "trust"),
    ("judge*", "verify, or validate"),
    ("not there", "missing, or offline"),
    ("left in order", "shut down cleanly"),
    ("serves no more", "is fenced"),
    ("is no more", "no longer exists"),
    ("cut off", "truncated, or disconnected"),
    ("given up", "deleted, or abandoned"),
    ("for good", "permanently"),
    ("hardly", "unlikely"),
    ("no room", "no disk space, or no memory"),
    ("lacks room", "has no disk space"),
    ("not heard", "no heartbeat"),
    ("was not taken", "was rejected"),
    ("is told", "is configured, or receives"),
    ("are told", "receive"),
    ("copies in sync", "in-sync replicas"),
    ("copies that are", "replicas"),
    ("in-sync set", "ISR"),
];

/// Code that only contributors run.
const INTERNAL: &[&str] = &["bench/", "core/wire-derive/", "testing/", "xtask/"];

/// Files that users read whole, or whose strings and markup they read. The reference in `docs` has every
/// help page, and the description of every configuration key.
const PAGES: &[&str] = &[
    "README.md",
    "CHANGELOG.md",
    "docs",
    "console/src",
    "crates/client/README.md",
    "crates/python/README.md",
    "crates/schemas/README.md",
    "crates/streams/README.md",
];

/// The page that lists the words, and generated types, which carry internal comments.
const EXEMPT: &[&str] = &["docs/contributing", "console/src/api"];

/// Private words in string literals of the product, and in its pages.
pub(super) fn check(root: &Path, sources: &[Source]) -> Result<Vec<Complaint>> {
    let mut complaints = Vec::new();
    for source in sources {
        if !INTERNAL.iter().any(|start| source.path.starts_with(start)) {
            let messages = source.strings().into_iter();
            let messages = messages.filter(|text| text.contains(' ') && !is_invariant(&source.text, text));
            complaints.extend(messages.filter_map(|text| complain(&source.path, text)));
        }
    }
    for path in PAGES {
        check_pages(root, path, &mut complaints)?;
    }
    Ok(complaints)
}

/// Whether a literal, which is a slice of `file`, is the text of an `expect` or an attribute for the compiler.
fn is_invariant(file: &str, literal: &str) -> bool {
    let before = &file[..literal.as_ptr().addr() - file.as_ptr().addr()];
    let before = before.trim_end_matches('"').trim_end();
    let openings = [".expect(", "unreachable!(", "reason =", "must_use ="];
    openings.iter().any(|opening| before.ends_with(opening))
}

fn check_pages(root: &Path, path: &str, complaints: &mut Vec<Complaint>) -> Result<()> {
    let full = root.join(path);
    if EXEMPT.contains(&path) {
        return Ok(());
    }
    if full.is_dir() {
        for entry in fs::read_dir(full)? {
            let name = entry?.file_name();
            check_pages(root, &format!("{path}/{}", name.display()), complaints)?;
        }
    } else if path.ends_with(".md") {
        let text = fs::read_to_string(full)?;
        complaints.extend(text.lines().filter_map(|line| complain(path, line)));
    } else if path.ends_with(".ts") || path.ends_with(".tsx") {
        let text = fs::read_to_string(full)?;
        complaints.extend(
            text.lines()
                .filter_map(|line| complain(path, without_comment(line))),
        );
    }
    Ok(())
}

/// A line of TypeScript up to its comment.
fn without_comment(line: &str) -> &str {
    let line = line.trim_start();
    match ["//", "/*", "*", "{/*"]
        .iter()
        .any(|start| line.starts_with(start))
    {
        true => "",
        false => line.split(" // ").next().unwrap_or_default(),
    }
}

fn complain(path: &str, text: &str) -> Option<Complaint> {
    let (word, instead) = private_word(text)?;
    let words = format!("instead of \"{word}\" write \"{instead}\": {:.100}", text.trim());
    Some(Complaint::new("wording", path, words))
}

/// The first entry that the text has. Identifiers and format arguments, such as `for_good` and `{folder}`, are not prose.
fn private_word(text: &str) -> Option<&'static (&'static str, &'static str)> {
    let text = text.to_lowercase();
    let words = text.split(|c: char| c.is_whitespace() || c == '<' || c == '>');
    let words = words.filter(|word| !["", "\\"].contains(word));
    let is_punctuation = |c: char| ",.;:!?\"'()[]".contains(c);
    let words: Vec<&str> = words.map(|word| word.trim_matches(is_punctuation)).collect();
    let text = format!(" {} ", words.join(" "));
    PRIVATE_WORDS
        .iter()
        .find(|(word, _)| match word.strip_suffix('*') {
            Some(stem) => text.contains(&format!(" {stem}")),
            None => text.contains(&format!(" {word} ")),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_words_are_found_in_prose_alone() {
        let found = |text| private_word(text).map(|(word, _)| *word);
        assert_eq!(found("Allow or deny Somebody."), Some("somebody"));
        assert_eq!(found("brokers that are not \\\n     there: 2"), Some("not there"));
        assert_eq!(found("--fix mends it"), Some("mend*"));
        assert_eq!(found("we recommend {folder} and `for_good`, renewed"), None);
    }

    #[test]
    fn messages_and_pages_are_checked_but_not_comments_invariants_or_tests() {
        let root = tempfile::tempdir().unwrap();
        for path in PAGES.iter().filter(|path| path.ends_with(".md")) {
            fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            fs::write(root.path().join(path), "").unwrap();
        }
        for (path, text) in [
            ("docs/reference/command-line.md", "Serve from a folder"),
            ("console/src/Page.tsx", "// read anew\n<p>It has no patience</p>"),
        ] {
            fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            fs::write(root.path().join(path), text).unwrap();
        }
        let code = "// nobody\nfn f() { x.expect(\"nobody else\"); warn!(\"it was cut off\"); }";
        let paths = [
            "crates/broker/src/a.rs",
            "crates/broker/tests/a.rs",
            "testing/sim/src/a.rs",
        ];
        let complaints = check(root.path(), &paths.map(|path| Source::new(path, code))).unwrap();
        let found: Vec<_> = complaints
            .iter()
            .map(|it| (&*it.place, it.words.split('"').nth(1).unwrap()))
            .collect();
        let expected = [
            ("crates/broker/src/a.rs", "cut off"),
            ("docs/reference/command-line.md", "folder*"),
            ("console/src/Page.tsx", "patience"),
        ];
        assert_eq!(found, expected);
    }
}
