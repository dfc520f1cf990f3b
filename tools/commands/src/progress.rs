//! How much of an input is written, so that a second run goes on behind the first.
//!
//! Records of one source are written in order, but one may fail where a later one does not, and only that one is to be
//! written again. Where records were consumed from partitions, those are the sources; else the lines of the input are.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde_json::{Value, json};
use storage::{Disk, RealDisk};

use super::files::plan_bytes_max;

/// The source that the lines of an input are.
const LINES: &str = "lines";

/// Where a record comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Origin {
    source: String,
    number: i64,
}

impl Origin {
    pub(crate) fn at(topic: &str, partition: i32, offset: i64) -> Origin {
        Origin {
            source: format!("{topic}-{partition}"),
            number: offset,
        }
    }

    pub(crate) fn line(number: u64) -> Origin {
        Origin {
            source: LINES.to_owned(),
            number: i64::try_from(number).unwrap_or(i64::MAX),
        }
    }

    /// This one, or the line where it names no source.
    pub(crate) fn or_line(self, number: u64) -> Origin {
        if self.source.is_empty() {
            Origin::line(number)
        } else {
            self
        }
    }
}

/// What stands for a record of the input: enough to tell whether another input has another one in its place.
pub(crate) fn fingerprint(line: &[u8]) -> u64 {
    // FNV-1a: the file outlives this build, and the hashes of the standard library may change with any.
    let mix = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    line.iter().fold(0xcbf2_9ce4_8422_2325, mix)
}

/// How many records there are, and the sum of their fingerprints, each with its place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Content {
    records: u64,
    sum: u64,
}

impl Content {
    fn add(&mut self, number: i64, fingerprint: u64) {
        // The place counts too: the same lines in another order are another input.
        let placed = fingerprint ^ number.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let one = Content {
            records: 1,
            sum: placed.wrapping_mul(placed | 1),
        };
        self.append(one);
    }

    fn append(&mut self, other: Content) {
        self.records = self.records.wrapping_add(other.records);
        self.sum = self.sum.wrapping_add(other.sum);
    }
}

/// Records that are written, from one number to another. What lies between two records that follow one another in the
/// input is not there, so that a range may go on over it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Range {
    /// The last number.
    end: i64,
    written: Content,
    /// What of it has come again in this input.
    seen: Content,
}

/// By the first number.
type Ranges = BTreeMap<i64, Range>;

/// The input is not the one that was written before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OtherInput;

/// What is written of each source.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    written: BTreeMap<String, Ranges>,
    /// The record of each source that was noted last.
    last: BTreeMap<String, i64>,
}

impl Progress {
    /// Notes a record that was written. Records are noted in the order of the input.
    pub(crate) fn written(&mut self, origin: Origin, fingerprint: u64) {
        let Origin { source, number } = origin;
        let ranges = self.written.entry(source.clone()).or_default();
        let previous = self
            .last
            .insert(source, number)
            .filter(|previous| *previous < number);
        let start = previous.and_then(|previous| range_with(ranges, previous));
        let start = start.unwrap_or(number);
        let mut content = Content::default();
        content.add(number, fingerprint);
        let range = ranges.entry(start).or_insert(Range {
            end: number,
            written: Content::default(),
            seen: Content::default(),
        });
        range.end = range.end.max(number);
        range.written.append(content);
        range.seen.append(content);
        let mut whole = *range;
        while let Some((next, swallowed)) = ranges
            .range((Bound::Excluded(start), Bound::Included(whole.end)))
            .next()
            .map(|(next, range)| (*next, *range))
        {
            ranges.remove(&next);
            whole.end = whole.end.max(swallowed.end);
            whole.written.append(swallowed.written);
            whole.seen.append(swallowed.seen);
        }
        ranges.insert(start, whole);
    }

    /// Notes one that was left out, because it is written or because it could not be.
    pub(crate) fn left_out(&mut self, origin: Origin) {
        self.last.insert(origin.source, origin.number);
    }

    /// Whether a record is written. Where as many have come again as were written up to here, they must be the same.
    pub(crate) fn has(&mut self, origin: &Origin, fingerprint: u64) -> Result<bool, OtherInput> {
        let Some(ranges) = self.written.get_mut(&origin.source) else {
            return Ok(false);
        };
        let Some((_, range)) = ranges.range_mut(..=origin.number).next_back() else {
            return Ok(false);
        };
        if range.end < origin.number {
            return Ok(false);
        }
        range.seen.add(origin.number, fingerprint);
        // Fewer come again where a topic was compacted since, or is read from a later offset.
        let is_comparable = origin.number == range.end && range.seen.records == range.written.records;
        match is_comparable && range.seen != range.written {
            true => Err(OtherInput),
            false => Ok(true),
        }
    }

    /// The last line that is written; 0 where none is. An input that ends before it is another one.
    pub(crate) fn last_line(&self) -> u64 {
        let ranges = self.written.get(LINES);
        let last = ranges.and_then(|ranges| ranges.values().map(|range| range.end).max());
        last.and_then(|last| u64::try_from(last).ok()).unwrap_or(0)
    }

    fn to_json(&self) -> Value {
        let range = |(start, range): (&i64, &Range)| {
            json!([start, range.end, range.written.records, range.written.sum])
        };
        let source = |(name, ranges): (&String, &Ranges)| {
            let ranges: Vec<Value> = ranges.iter().map(range).collect();
            (name.clone(), Value::from(ranges))
        };
        Value::Object(self.written.iter().map(source).collect())
    }

    fn from_json(written: &Value) -> Option<Progress> {
        let range = |range: &Value| {
            let written = Content {
                records: range.get(2)?.as_u64()?,
                sum: range.get(3)?.as_u64()?,
            };
            let end = range.get(1)?.as_i64()?;
            let seen = Content::default();
            Some((range.get(0)?.as_i64()?, Range { end, written, seen }))
        };
        let source = |(name, ranges): (&String, &Value)| {
            let ranges: Option<Ranges> = ranges.as_array()?.iter().map(range).collect();
            Some((name.clone(), ranges?))
        };
        Some(Progress {
            written: written.as_object()?.iter().map(source).collect::<Option<_>>()?,
            last: BTreeMap::new(),
        })
    }
}

/// The start of the range that a number lies in.
fn range_with(ranges: &Ranges, number: i64) -> Option<i64> {
    let (start, range) = ranges.range(..=number).next_back()?;
    (number <= range.end).then_some(*start)
}

/// Where an input goes, and how its lines are read: progress is kept of one such way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Way {
    pub(crate) topic: String,
    /// Tells a topic from one that had its name before.
    pub(crate) topic_id: String,
    /// What a line is.
    pub(crate) input: String,
}

impl Way {
    fn from_json(value: &Value) -> Option<Way> {
        let field = |name: &str| Some(value.get(name)?.as_str()?.to_owned());
        Some(Way {
            topic: field("topic")?,
            topic_id: field("topic_id")?,
            input: field("input")?,
        })
    }

    /// Why progress that was kept of another way is of no use on this one.
    fn check(&self, kept: &Way) -> Result<(), String> {
        if kept.topic != self.topic {
            Err(format!(
                "tracks progress for topic {}, not {}; specify another file",
                kept.topic, self.topic
            ))
        } else if kept.topic_id != self.topic_id {
            Err(format!(
                "tracks progress for a topic {} that has since been deleted; remove the file to produce the \
                 whole input to the new topic",
                self.topic
            ))
        } else if kept.input != self.input {
            Err(format!(
                "tracks progress for input format `{}`, not `{}`; specify another file",
                kept.input, self.input
            ))
        } else {
            Ok(())
        }
    }
}

/// The file that keeps the progress of one input into one topic.
#[derive(Debug)]
pub(crate) struct ProgressFile {
    path: PathBuf,
    way: Way,
    /// Whether version 0.1.0 began it, which did not decode text: the rest must be cut into the same lines.
    pub(super) predates_decoding: bool,
}

impl ProgressFile {
    /// Opens it; where there is none yet, nothing is written.
    pub(crate) fn open(path: &Path, way: Way) -> anyhow::Result<(ProgressFile, Progress)> {
        let path = path.to_owned();
        let mut file = ProgressFile {
            path,
            way,
            predates_decoding: false,
        };
        let name = file.path.display();
        let text = match text::read(&file.path, plan_bytes_max(&file.path)).map_err(|error| error.cause) {
            Ok(text) => text,
            Err(text::Error::Io(error)) if error.kind() == std::io::ErrorKind::NotFound => {
                file.save(&Progress::default())?;
                return Ok((file, Progress::default()));
            }
            Err(error) => return Err(error).with_context(|| format!("cannot read {name}")),
        };
        let value: Value = serde_json::from_str(&text).unwrap_or_default();
        let kept = Way::from_json(&value).zip(value.get("written").and_then(Progress::from_json));
        let (way, progress) = kept.with_context(|| {
            format!("{name} is not a progress file that this version can read; specify another file")
        })?;
        file.way
            .check(&way)
            .map_err(|reason| anyhow::anyhow!("{name} {reason}"))?;
        file.predates_decoding = progress.last_line() > 0 && value["decodes_text"].as_bool() != Some(true);
        Ok((file, progress))
    }

    /// What to say of an input that is not the one it keeps the progress of.
    pub(crate) fn other_input(&self) -> String {
        format!(
            "the input differs from that of the earlier run; to produce it from the beginning, use --resume \
             with a file other than {}",
            self.path.display()
        )
    }

    /// Replaces what it holds, as a whole or not at all, and durably.
    pub(crate) fn save(&self, progress: &Progress) -> anyhow::Result<()> {
        self.save_on(&RealDisk, progress)
    }

    fn save_on(&self, disk: &dyn Disk, progress: &Progress) -> anyhow::Result<()> {
        let Way {
            topic,
            topic_id,
            input,
        } = &self.way;
        let content = json!({
            "topic": topic, "topic_id": topic_id, "input": input, "decodes_text": !self.predates_decoding,
            "written": progress.to_json(),
        });
        // A bare name has no folder that could be synced.
        std::path::absolute(&self.path)
            .and_then(|path| disk.replace(&path, format!("{content}\n").as_bytes()))
            .with_context(|| format!("cannot write {}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next run reads what the last one kept.
    fn next(progress: &Progress) -> Progress {
        Progress::from_json(&progress.to_json()).unwrap()
    }

    /// Writes what of these offsets is missing, but for those that fail.
    fn run(progress: &mut Progress, offsets: &[i64], failing: &[i64]) -> Vec<i64> {
        *progress = next(progress);
        let mut wrote = Vec::new();
        for offset in offsets {
            let origin = Origin::at("t", 0, *offset);
            if progress.has(&origin, 7).unwrap() || failing.contains(offset) {
                progress.left_out(origin);
            } else {
                progress.written(origin, 7);
                wrote.push(*offset);
            }
        }
        wrote
    }

    #[test]
    fn each_record_is_written_once_whatever_failed_before() {
        // Compaction left gaps.
        let offsets = [70, 71, 75, 76, 90, 91, 92];
        let mut progress = Progress::default();
        assert_eq!(run(&mut progress, &offsets[..5], &[75]), [70, 71, 76, 90]);
        let ranges: Vec<_> = progress.written["t-0"]
            .iter()
            .map(|(start, range)| (*start, range.end))
            .collect();
        assert_eq!(ranges, [(70, 71), (76, 90)]);
        assert_eq!(run(&mut progress, &offsets, &[]), [75, 91, 92]);
        assert_eq!(
            run(&mut progress, &[3, 4, 70, 93], &[]),
            [3, 4, 93],
            "an earlier beginning"
        );
        assert!(run(&mut progress, &[3, 4, 70, 71, 75, 76, 90, 91, 92, 93], &[]).is_empty());
        assert_eq!(progress.has(&Origin::line(80), 7), Ok(false));
    }

    /// Sends these lines; the lines written, up to where the input turned out to be another one.
    fn lines(progress: &mut Progress, input: &[&str], failing: &[&str]) -> (Vec<String>, bool) {
        *progress = next(progress);
        let mut wrote = Vec::new();
        for (number, line) in (1..).zip(input) {
            let (origin, print) = (Origin::line(number), fingerprint(line.as_bytes()));
            match progress.has(&origin, print) {
                Err(OtherInput) => return (wrote, false),
                Ok(is_written) if is_written || failing.contains(line) => progress.left_out(origin),
                Ok(_) => {
                    progress.written(origin, print);
                    wrote.push((*line).to_owned());
                }
            }
        }
        (wrote, true)
    }

    #[test]
    fn lines_of_another_input_are_told_from_those_that_were_written() {
        let mut first = Progress::default();
        assert!(lines(&mut first, &["1", "2", "bad", "4", "5"], &["bad"]).1);
        assert_eq!(first.last_line(), 5);
        for other in [["6", "7", "8", "9", "10"], ["2", "1", "3", "4", "5"]] {
            assert_eq!(
                lines(&mut first.clone(), &other, &[]),
                (Vec::new(), false),
                "{other:?}"
            );
        }
        // What could not be written may be mended.
        let longer = ["1", "2", "3", "4", "5", "6"];
        assert_eq!(
            lines(&mut first, &longer, &[]),
            (vec!["3".to_owned(), "6".to_owned()], true)
        );
        assert_eq!(lines(&mut first, &longer, &[]), (Vec::new(), true));
        assert!(!lines(&mut first, &["1", "2", "3", "4", "5", "7"], &[]).1);
    }

    #[test]
    fn progress_that_was_saved_outlives_a_power_cut() {
        let file = ProgressFile {
            predates_decoding: false,
            path: PathBuf::from("/progress"),
            way: Way {
                topic: "a".to_owned(),
                topic_id: "1".to_owned(),
                input: "text".to_owned(),
            },
        };
        let mut progress = Progress::default();
        progress.written(Origin::line(7), 1);
        for seed in 0..20 {
            let disk = storage::SimDisk::new(seed);
            file.save_on(&disk, &progress).unwrap();
            disk.crash();
            let kept: Value = serde_json::from_slice(&disk.read(&file.path).unwrap()).unwrap();
            assert_eq!(kept["written"], progress.to_json());
        }
    }

    #[test]
    fn progress_on_another_way_is_refused_with_the_reason() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("progress");
        let way = |topic: &str, id: &str, input: &str| Way {
            topic: topic.to_owned(),
            topic_id: id.to_owned(),
            input: input.to_owned(),
        };
        let (file, mut progress) = ProgressFile::open(&path, way("a", "1", "text")).unwrap();
        progress.written(Origin::line(7), 1);
        file.save(&progress).unwrap();
        let (_, mut again) = ProgressFile::open(&path, way("a", "1", "text")).unwrap();
        assert_eq!(again.has(&Origin::line(7), 1), Ok(true));
        for (other, words) in [
            (way("b", "1", "text"), "for topic a, not b"),
            (way("a", "2", "text"), "has since been deleted"),
            (way("a", "1", "json"), "format `text`, not `json`"),
        ] {
            let error = ProgressFile::open(&path, other).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
        std::fs::write(&path, "{}").unwrap();
        assert!(ProgressFile::open(&path, way("a", "1", "text")).is_err());
    }
}
