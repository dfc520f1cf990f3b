//! Links between the pages lead somewhere, and each page is in the table of contents.

use super::page::{Page, paths, root};

/// The targets of the links on a page that stay in the repository.
fn targets(path: &str) -> Vec<String> {
    let mut targets = Vec::new();
    for line in Page::read(path).prose {
        let outside_of_code: String = line.split('`').step_by(2).collect();
        for rest in outside_of_code.split("](").skip(1) {
            targets.extend(rest.split_once(')').map(|(target, _)| target.to_owned()));
        }
    }
    targets.retain(|target| !target.contains("://"));
    targets
}

/// The anchor of a heading, as GitHub makes it.
fn anchor(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim();
    let mut anchor = title.to_lowercase().replace(' ', "-");
    anchor.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
    Some(anchor)
}

fn leads_somewhere(path: &str, target: &str) -> bool {
    let (file, fragment) = target.split_once('#').unwrap_or((target, ""));
    let linked = match path.rsplit_once('/') {
        _ if file.is_empty() => path.to_owned(),
        Some((folder, _)) => format!("{folder}/{file}"),
        None => file.to_owned(),
    };
    let is_heading = |line: &String| anchor(line).is_some_and(|anchor| anchor == fragment);
    root().join(&linked).exists() && (fragment.is_empty() || Page::read(&linked).prose.iter().any(is_heading))
}

#[test]
fn each_link_leads_to_a_file_and_a_heading() {
    assert!(!leads_somewhere("docs/README.md", "../README.md#no-such-heading"));
    let mut broken = Vec::new();
    for path in paths() {
        for target in targets(&path) {
            if !leads_somewhere(&path, &target) {
                broken.push(format!("{path}: {target}"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn each_page_is_in_a_table_of_contents() {
    let book = targets("docs/README.md");
    let mut missing = paths();
    missing.retain(|path| match path.strip_prefix("docs/") {
        Some("README.md") => false,
        Some(name) => !book.iter().any(|target| target == name),
        None => !book.contains(&format!("../{path}")),
    });
    assert!(missing.is_empty(), "docs/README.md lacks {missing:#?}");
}
