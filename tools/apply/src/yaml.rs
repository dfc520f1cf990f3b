//! YAML as a tree whose nodes know their line. Scalars stay text, so `no`, `007` and `1e3` mean what the field that reads them says.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use anyhow::{Result, bail, ensure};
use broker::config::nearest_key;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::harmless;
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

const DEPTH_MAX: usize = 64;
/// About the memory of a file's nodes, with its aliases expanded.
const WEIGHT_MAX: usize = 256 << 20;
const NODE_WEIGHT: usize = 128;

/// A line of a file.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    file: Rc<Path>,
    line: usize,
}

impl Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

impl Location {
    pub(crate) fn error(&self, cause: impl Display) -> anyhow::Error {
        Usage(harmless(&format!("{self}: {:.1000}", format!("{cause:#}")))).into()
    }

    /// A path that the file gives relative to itself.
    pub(crate) fn path_to(&self, path: &str) -> PathBuf {
        self.file.parent().unwrap_or(Path::new(".")).join(path)
    }
}

#[derive(Clone, Debug)]
enum Value {
    Null,
    Text(Rc<str>),
    List(Rc<[Node]>),
    /// Sorted by key.
    Map(Rc<[(Rc<str>, Node)]>),
}

/// A value. In a mapping, its location is that of its key.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) at: Location,
    value: Value,
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    file: Rc<Path>,
    /// With their weights.
    anchors: HashMap<usize, (Value, usize)>,
    weight: usize,
}

/// The documents of a file that are not empty.
pub(crate) fn parse(file: &Path, text: &str) -> Result<Vec<Node>> {
    let mut builder = Builder {
        parser: Parser::new_from_str(text),
        file: file.into(),
        anchors: HashMap::new(),
        weight: 0,
    };
    // The parser takes a NUL for the end: with --prune, whatever follows would be deleted.
    if let Some((before, _)) = text.split_once('\0') {
        bail!(
            builder
                .at(before.split('\n').count())
                .error("invalid YAML: a NUL character")
        );
    }
    let mut documents = builder.nodes(0)?;
    documents.retain(|it| !matches!(it.value, Value::Null));
    Ok(documents)
}

impl Builder<'_> {
    fn at(&self, line: usize) -> Location {
        Location {
            file: self.file.clone(),
            line,
        }
    }

    /// The nodes up to the end of the list, mapping or file.
    fn nodes(&mut self, depth: usize) -> Result<Vec<Node>> {
        let mut nodes = Vec::new();
        while let Some(parsed) = self.parser.next() {
            let (event, span) = parsed.map_err(|error| {
                self.at(error.marker().line()).error(format!(
                    "invalid YAML: {}{}",
                    error.info(),
                    hint(error.info())
                ))
            })?;
            let (at, weight_before) = (self.at(span.start.line()), self.weight);
            ensure!(
                depth <= DEPTH_MAX,
                at.error(format!("nesting exceeds the limit of {DEPTH_MAX} levels"))
            );
            let (value, anchor, weight) = match event {
                Event::Scalar(.., Some(tag)) if !tag.is_yaml_core_schema() => {
                    bail!(at.error("tags are not supported; quote a value that starts with `!`"))
                }
                Event::Scalar(text, ScalarStyle::Plain, anchor, None)
                    if ["", "~", "null"].contains(&&*text) =>
                {
                    (Value::Null, anchor, 0)
                }
                Event::Scalar(text, _, anchor, _) => (Value::Text((*text).into()), anchor, text.len()),
                Event::SequenceStart(anchor, _) => (Value::List(self.nodes(depth + 1)?.into()), anchor, 0),
                Event::MappingStart(anchor, _) => (mapping(&self.nodes(depth + 1)?)?, anchor, 0),
                Event::Alias(anchor) => {
                    let (value, weight) = self
                        .anchors
                        .get(&anchor)
                        .ok_or_else(|| at.error("an alias refers to the value that contains it"))?;
                    (value.clone(), 0, *weight)
                }
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
                _ => continue,
            };
            self.weight += NODE_WEIGHT + weight;
            ensure!(
                self.weight <= WEIGHT_MAX,
                at.error("the file, with its aliases expanded, exceeds the limit of 2 million values")
            );
            if anchor != 0 {
                self.anchors
                    .insert(anchor, (value.clone(), self.weight - weight_before));
            }
            nodes.push(Node { at, value });
        }
        Ok(nodes)
    }
}

fn hint(error: &str) -> &'static str {
    if error.contains("anchor") {
        "; quote a value that starts with `*` or `&`"
    } else {
        ""
    }
}

/// From keys and values in turn. `<<` merges other mappings in.
fn mapping(nodes: &[Node]) -> Result<Value> {
    let mut entries = BTreeMap::<Rc<str>, Node>::new();
    for [key, value] in nodes.as_chunks().0 {
        let node = Node {
            at: key.at.clone(),
            value: value.value.clone(),
        };
        if let Some(first) = entries.insert(key.text()?.into(), node) {
            bail!(key.at.error(format!(
                "duplicate key `{}`, first on line {}",
                key.text()?,
                first.at.line
            )));
        }
    }
    for merged in entries.remove("<<").iter().flat_map(Node::items) {
        for (key, node) in merged.entries()? {
            entries.entry(key.clone()).or_insert_with(|| node.clone());
        }
    }
    Ok(Value::Map(entries.into_iter().collect()))
}

impl Node {
    pub(crate) fn text(&self) -> Result<&str> {
        match &self.value {
            Value::Text(text) => Ok(text),
            Value::Null => Err(self.at.error("expected a value")),
            _ => Err(self.at.error("expected a single value, not a list or a mapping")),
        }
    }

    pub(crate) fn parse<T, E: Display>(&self, parse: impl FnOnce(&str) -> Result<T, E>) -> Result<T> {
        let text = self.text()?;
        parse(text).map_err(|error| self.at.error(format!("invalid value `{text:.100}`: {error}")))
    }

    /// A single value stands for a list of one.
    pub(crate) fn items(&self) -> &[Node] {
        match &self.value {
            Value::Null => &[],
            Value::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub(crate) fn entries(&self) -> Result<&[(Rc<str>, Node)]> {
        match &self.value {
            Value::Map(entries) => Ok(entries),
            _ => Err(self.at.error("expected `key: value` pairs")),
        }
    }

    /// Fails on any other field, since a misspelt one would silently change the meaning.
    pub(crate) fn allow(&self, known: &[&str]) -> Result<()> {
        let Some((name, node)) = self.entries()?.iter().find(|(name, _)| !known.contains(&&**name)) else {
            return Ok(());
        };
        let name = format!("{name:.100}");
        let advice = nearest_key(&name, known.iter().copied()).map_or_else(
            || format!("expected {}", known.join(", ")),
            |it| format!("did you mean `{it}`?"),
        );
        Err(node.at.error(format!("unknown field `{name}`; {advice}")))
    }

    /// A field, even if it has no value.
    pub(crate) fn field(&self, name: &str) -> Option<&Node> {
        self.entries()
            .ok()?
            .iter()
            .find(|it| &*it.0 == name)
            .map(|it| &it.1)
    }

    /// A field that has a value.
    pub(crate) fn get(&self, name: &str) -> Option<&Node> {
        self.field(name).filter(|it| !it.is_null())
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(crate) fn require(&self, name: &str) -> Result<&Node> {
        self.get(name)
            .ok_or_else(|| self.at.error(format!("missing field `{name}`")))
    }

    /// A field may be left out, but not left empty: an unset template variable must not widen an ACL or a quota.
    pub(crate) fn optional<T, E: Display>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>> {
        self.field(name).map(|it| it.parse(parse)).transpose()
    }

    pub(crate) fn optional_text(&self, name: &str) -> Result<Option<&str>> {
        self.field(name).map(Node::text).transpose()
    }

    pub(crate) fn list(&self, name: &str) -> &[Node] {
        self.get(name).map_or(&[], Node::items)
    }
}

/// Text as a scalar that [`parse`] reads back.
pub(crate) fn scalar(text: &str) -> String {
    let is_plain = text
        .trim_start_matches('-')
        .starts_with(|it: char| it.is_ascii_alphanumeric() || it == '_')
        && text
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "._-:/=,".contains(it))
        && !text.ends_with(':')
        && !text.eq_ignore_ascii_case("null");
    let escaped = text.chars().map(|it| match it {
        '"' | '\\' => format!("\\{it}"),
        '\n' => "\\n".to_owned(),
        _ if !is_printable(it) => format!("\\u{:04x}", u32::from(it)),
        _ => it.to_string(),
    });
    if is_plain {
        text.to_owned()
    } else {
        format!("\"{}\"", String::from_iter(escaped))
    }
}

/// Lines as a block, if that keeps them exactly.
pub(crate) fn block(text: &str, indent: &str) -> String {
    let fits = text.strip_suffix('\n') == Some(text.trim())
        && text.len() > 1
        && text.chars().all(|it| it == '\n' || is_printable(it));
    let lines = text
        .lines()
        .map(|line| format!("\n{}{line}", if line.is_empty() { "" } else { indent }));
    if fits {
        format!("|{}", String::from_iter(lines))
    } else {
        scalar(text)
    }
}

fn is_printable(letter: char) -> bool {
    !letter.is_control() && !"\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(letter)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Node> {
        Ok(parse(Path::new("f"), text)?.remove(0))
    }

    #[test]
    fn any_text_is_read_back_as_it_was_written() {
        for text in [
            "",
            "-1",
            "-",
            "007",
            "null",
            "~",
            "*",
            "a: b",
            "a #b",
            "x:",
            " é\t\"\\\0\u{85}",
            "a\n\n  b\n",
            " a\n",
            "a\n---\nb: c\n",
        ] {
            let node = read(&format!("a: {}\nb: {}\n", scalar(text), block(text, "  "))).unwrap();
            assert_eq!(
                ["a", "b"].map(|it| node.optional_text(it).unwrap()),
                [Some(text); 2]
            );
        }
    }

    #[test]
    fn a_merged_mapping_gives_way_to_own_keys() {
        let node = read("a: &base {x: 1, y: 2}\nb: {y: 3, <<: *base}").unwrap();
        assert_eq!(
            ["x", "y"].map(|it| node.get("b").unwrap().optional_text(it).unwrap()),
            [Some("1"), Some("3")]
        );
    }

    #[test]
    fn hostile_and_ambiguous_files_are_refused_with_their_line() {
        let doubling = (1..40).map(|level| format!("k{level}: &a{level} [*a{0}, *a{0}]\n", level - 1));
        for (text, words) in [
            (
                format!("k: &a0 x\n{}", String::from_iter(doubling)),
                "aliases expanded",
            ),
            ("- ".repeat(100_000), "nesting exceeds"),
            ("a: &a [*a]".to_owned(), "f:1: "),
            ("a: 1\na: 2".to_owned(), "f:2: duplicate key `a`, first on line 1"),
            ("a: 1\n\0b: 2".to_owned(), "f:2: invalid YAML"),
            ("a: 1\nname: *\n".to_owned(), "quote a value"),
        ] {
            let error = read(&text).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
