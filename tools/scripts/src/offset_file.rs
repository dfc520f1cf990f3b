//! The CSV file of `--reset-offsets --from-file`. Every row is checked, also those of other groups, before any offset is reset.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail, ensure};
use gracchus_commands::files::plan_bytes_max;
use model::TopicPartition;
use text::csv::Rows;

use super::options::{Misuse, Parsed};

/// A group id has at most 32 KiB.
const ROW_BYTES_MAX: usize = 64 << 10;
const EXPECTED: &str = "expected topic,partition,offset or group,topic,partition,offset";

type Offsets = BTreeMap<TopicPartition, i64>;

/// Offsets by group; under `None` in a file without a group column.
#[derive(Debug, Default)]
pub(super) struct OffsetFile(BTreeMap<Option<String>, Offsets>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Column {
    Group,
    Topic,
    Partition,
    Offset,
}

/// The columns by their position.
type Layout = BTreeMap<usize, Column>;

impl OffsetFile {
    /// Reads the file, which must have offsets for one of `groups` at least. Empty without `--from-file`.
    pub(super) fn read(parsed: &Parsed, groups: &[String]) -> Result<OffsetFile, Misuse> {
        let Some(path) = parsed.get("from-file") else {
            return Ok(OffsetFile::default());
        };
        let bytes =
            text::read_bytes(path, plan_bytes_max(path)).map_err(|error| Misuse::plain(error.to_string()))?;
        let file =
            OffsetFile::parse(&bytes, groups).map_err(|error| Misuse::plain(format!("{path}: {error:#}")))?;
        let missing: Vec<_> = groups.iter().filter(|group| file.of(group).is_none()).collect();
        if !missing.is_empty() {
            let message = format!(
                "{path} has no offsets for group {}",
                gracchus_terminal::output::joined(&missing, ", ")
            );
            if missing.len() == groups.len() {
                return Err(Misuse::plain(format!("{message}; {EXPECTED}")));
            }
            eprintln!("WARN {message}");
        }
        Ok(file)
    }

    pub(super) fn of(&self, group: &str) -> Option<&Offsets> {
        self.0.get(&Some(group.to_owned())).or(self.0.get(&None))
    }

    fn parse(bytes: &[u8], groups: &[String]) -> anyhow::Result<OffsetFile> {
        let (mut file, mut layout) = (OffsetFile::default(), Layout::new());
        for row in Rows::new(bytes, ROW_BYTES_MAX) {
            let row = row?;
            let cells = row.fields.iter().map(String::as_str).enumerate();
            let cells: Vec<_> = cells.filter(|(_, cell)| !bare(cell).is_empty()).collect();
            file.add(&cells, &mut layout, groups).with_context(|| {
                format!(
                    "line {}, `{:.200}`",
                    row.line,
                    gracchus_terminal::output::harmless(&row.fields.join(","))
                )
            })?;
        }
        Ok(file)
    }

    /// Takes the cells of a row that are not empty. A header, or else the first row, sets the layout.
    fn add(&mut self, cells: &[(usize, &str)], layout: &mut Layout, groups: &[String]) -> anyhow::Result<()> {
        use Column::{Group, Offset, Partition, Topic};
        let has_digits = cells
            .iter()
            .any(|(_, cell)| cell.contains(|it: char| it.is_ascii_digit()));
        if !has_digits && cells.iter().any(|(_, cell)| column(cell).is_some()) {
            let named = header(cells)?;
            ensure!(
                layout.is_empty() || *layout == named,
                "this header does not match the rows above it"
            );
            *layout = named;
            return Ok(());
        }
        let positions = cells.iter().map(|(at, _)| *at);
        if layout.is_empty() {
            *layout = match cells.len() {
                3 => positions.zip([Topic, Partition, Offset]).collect(),
                4 => positions.zip([Group, Topic, Partition, Offset]).collect(),
                _ => bail!(EXPECTED),
            };
        } else if !positions.eq(layout.keys().copied()) {
            bail!(
                "expected values in the same {} columns as in the first row",
                layout.len()
            );
        }
        let cell = |wanted| {
            cells
                .iter()
                .find(|(at, _)| layout[at] == wanted)
                .map(|(_, cell)| *cell)
        };
        let required = |wanted| cell(wanted).map(bare).context(EXPECTED);
        let index = required(Partition)?
            .parse()
            .ok()
            .with_context(|| format!("the partition is not an integer; {EXPECTED}"))?;
        let offset = required(Offset)?
            .parse()
            .ok()
            .with_context(|| format!("the offset is not an integer; {EXPECTED}"))?;
        let partition = TopicPartition::new(required(Topic)?, index);
        // Blanks and quotes may be part of a group's id.
        let group = cell(Group).map(|id| {
            if bare(id) != id && groups.iter().any(|it| it == id) {
                id
            } else {
                bare(id)
            }
        });
        let offsets = self.0.entry(group.map(str::to_owned)).or_default();
        if let Some(earlier) = offsets
            .insert(partition.clone(), offset)
            .filter(|it| *it != offset)
        {
            eprintln!("WARN {partition} is listed twice; offset {offset} replaces {earlier}");
        }
        Ok(())
    }
}

/// In CSV a quote after a blank is data, but people write `"a", "b"`.
fn bare(cell: &str) -> &str {
    cell.trim().trim_matches('"')
}

fn column(name: &str) -> Option<Column> {
    match bare(name)
        .to_lowercase()
        .replace([' ', '-', '_', '.', '#'], "")
        .as_str()
    {
        "group" | "groupid" | "consumergroup" => Some(Column::Group),
        "topic" | "topicname" => Some(Column::Topic),
        "partition" | "partitionid" => Some(Column::Partition),
        "offset" | "newoffset" | "currentoffset" => Some(Column::Offset),
        _ => None,
    }
}

fn header(cells: &[(usize, &str)]) -> anyhow::Result<Layout> {
    let mut layout = Layout::new();
    for (at, name) in cells {
        let column = column(name).with_context(|| format!("unknown column {name:?}; {EXPECTED}"))?;
        ensure!(
            !layout.values().any(|it| *it == column),
            "duplicate column {name:?}"
        );
        layout.insert(*at, column);
    }
    Ok(layout)
}
