//! A page of the documentation, taken apart into its fenced blocks and the prose around them.
//!
//! docs/contributing/documentation.md has the markers, for who writes a page.

use std::path::{Path, PathBuf};

/// What a comment `<!-- test: .. -->` says of the block below it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Marker {
    /// There is none: its commands are run.
    Run,
    /// They are repeated until they do what the page says.
    Eventually,
    /// They are run where this program is installed.
    Needs(String),
    /// It is the content of this file.
    File(String),
    /// It cannot be run in the gate.
    Skip,
}

#[derive(Debug)]
pub(super) struct Block {
    /// The number of the line that opens it.
    pub(super) line: usize,
    pub(super) marker: Marker,
    /// Its lines; one that ends in a backslash is joined with the next.
    pub(super) lines: Vec<String>,
}

#[derive(Debug)]
pub(super) enum Step {
    Block(Block),
    /// The reader presses Ctrl-C wherever a node runs.
    Stop,
}

/// A command behind its prompt, and what the page says comes of it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Prompted {
    pub(super) text: String,
    pub(super) code: i32,
    pub(super) shown: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Page {
    pub(super) steps: Vec<Step>,
    /// The lines outside of blocks.
    pub(super) prose: Vec<String>,
    /// Blocks that are neither run nor marked, and markers that say nothing.
    pub(super) mistakes: Vec<String>,
}

pub(super) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// All pages, as paths from the root.
pub(super) fn paths() -> Vec<String> {
    let mut paths = Vec::new();
    let mut folders = vec![String::new(), "docs/".to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(root().join(&folder)).unwrap() {
            let path = format!("{folder}{}", entry.unwrap().file_name().to_string_lossy());
            if path.ends_with(".md") {
                paths.push(path);
            } else if !folder.is_empty() && root().join(&path).is_dir() {
                folders.push(path + "/");
            }
        }
    }
    paths.sort();
    paths
}

impl Page {
    pub(super) fn read(path: &str) -> Page {
        Page::of(&std::fs::read_to_string(root().join(path)).unwrap())
    }

    fn of(text: &str) -> Page {
        let (mut steps, mut prose, mut mistakes) = (Vec::new(), Vec::new(), Vec::new());
        let mut marker = Marker::Run;
        let mut lines = text.lines().zip(1_usize..);
        while let Some((text, line)) = lines.next() {
            let above = std::mem::replace(&mut marker, Marker::Run);
            if let Some(language) = text.trim_start().strip_prefix("```") {
                let inside = lines.by_ref().map(|(text, _)| text);
                let inside: Vec<&str> = inside.take_while(|text| text.trim() != "```").collect();
                let has_prompt = inside.first().is_some_and(|text| text.starts_with("$ "));
                let is_session = language == "console" && has_prompt;
                if !(is_session || matches!(above, Marker::File(_) | Marker::Skip)) {
                    mistakes.push(format!("{line}: a block is `console` with prompts, or marked"));
                }
                let joined = inside.join("\n").replace("\\\n", "");
                steps.push(Step::Block(Block {
                    line,
                    marker: above,
                    lines: joined.lines().map(str::to_owned).collect(),
                }));
                continue;
            }
            if above != Marker::Run {
                mistakes.push(format!("{line}: a marker stands right above its block"));
            }
            let Some(words) = text.strip_prefix("<!-- test: ") else {
                prose.push(text.to_owned());
                continue;
            };
            let words = words.trim_end_matches("-->").trim();
            match words.split_once(' ').unwrap_or((words, "")) {
                ("stop", "") => steps.push(Step::Stop),
                ("eventually", "") => marker = Marker::Eventually,
                ("needs", program) if !program.is_empty() => marker = Marker::Needs(program.to_owned()),
                ("file", name) if !name.is_empty() => marker = Marker::File(name.to_owned()),
                ("skip", reason) if !reason.is_empty() => marker = Marker::Skip,
                _ => mistakes.push(format!("{line}: `{words}` is no marker, or lacks its argument")),
            }
        }
        Page {
            steps,
            prose,
            mistakes,
        }
    }

    fn blocks(&self) -> impl Iterator<Item = &Block> {
        self.steps.iter().filter_map(|step| match step {
            Step::Block(block) => Some(block),
            Step::Stop => None,
        })
    }

    pub(super) fn has_commands_to_run(&self) -> bool {
        self.blocks().any(|block| block.marker != Marker::Skip)
    }

    /// The commands that may never be run: those in a sentence, and those of blocks that may be left out.
    pub(super) fn commands_not_run(&self) -> Vec<String> {
        let mut lines: Vec<&str> = Vec::new();
        for line in &self.prose {
            lines.extend(line.split('`').skip(1).step_by(2));
        }
        for block in self.blocks() {
            if matches!(block.marker, Marker::Skip | Marker::Needs(_)) {
                lines.extend(block.lines.iter().map(|line| line.trim_start_matches("$ ")));
            }
        }
        let mut commands = Vec::new();
        for line in lines {
            let mut is_quoted = false;
            let parts = without_comment(line).0.split(|sign| {
                is_quoted ^= sign == '"';
                !is_quoted && matches!(sign, '|' | '&' | '>' | ';')
            });
            commands.extend(parts.map(|part| part.trim().to_owned()));
        }
        commands
    }
}

impl Block {
    pub(super) fn commands(&self) -> Vec<Prompted> {
        let mut commands: Vec<Prompted> = Vec::new();
        for line in &self.lines {
            let Some(line) = line.strip_prefix("$ ") else {
                commands.last_mut().unwrap().shown.push(line.clone());
                continue;
            };
            let (text, comment) = without_comment(line);
            let code = comment.split_once("exit code ");
            commands.push(Prompted {
                text: text.to_owned(),
                code: code.map_or(0, |(_, code)| code.parse().unwrap()),
                shown: Vec::new(),
            });
        }
        commands
    }
}

/// A command, and the comment behind it.
fn without_comment(line: &str) -> (&str, &str) {
    let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
    (command.trim(), comment.trim())
}

#[test]
fn a_block_that_is_not_run_has_to_say_why() {
    for (text, mistakes) in [
        ("```console\n$ true\n```\n", 0),
        ("<!-- test: skip needs root -->\n```sh\nreboot\n```\n", 0),
        ("```sh\nreboot\n```\n", 1),
        ("```console\nreboot\n```\n", 1),
        ("<!-- test: skip -->\n```console\n$ reboot\n```\n", 1),
        ("<!-- test: skip needs root -->\n\n```console\n$ true\n```\n", 1),
    ] {
        assert_eq!(Page::of(text).mistakes.len(), mistakes, "{text}");
    }
}

#[test]
fn a_command_has_its_exit_code_and_the_lines_below_it() {
    let page = Page::of("```console\n$ one \\\n two  # exit code 3\nno\n```\n");
    let expected = Prompted {
        text: "one  two".to_owned(),
        code: 3,
        shown: vec!["no".to_owned()],
    };
    assert_eq!(page.blocks().next().unwrap().commands(), [expected]);
}
