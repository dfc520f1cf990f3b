//! A file of the journal: its entries, and as far as is wanted their records. The logs may have some of them already.

use std::io::Write;
use std::path::Path;

use storage::{JournalEntry, JournalKind, JournalReader, RealDisk};
use wire::records::entries;

use super::segment::dump_records;
use super::{Findings, Options, Records};

pub(super) fn dump(path: &Path, options: &Options, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut reader = JournalReader::open(&RealDisk, path)?;
    for entry in &mut reader {
        dump_entry(path, &entry?, options, out)?;
    }
    if let Some(position) = reader.damage() {
        let name = path.file_name().unwrap_or_default().display();
        writeln!(
            out,
            "{name} is corrupt at byte {position}; unreadable entries are left out"
        )?;
    }
    Ok(())
}

fn dump_entry(
    path: &Path,
    entry: &JournalEntry,
    options: &Options,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let head = &entry.head;
    write!(
        out,
        "position: {} sequence: {} partition: {} topicId: {} ",
        entry.position, head.sequence, head.key.topic_partition, head.key.topic_id
    )?;
    if head.kind == JournalKind::Void {
        return Ok(writeln!(out, "void")?);
    }
    let batches = || entries(&entry.batches).map_while(Result::ok);
    let last = batches().last().map_or(-1, |batch| batch.last_offset().0);
    let size = entry.batches.len();
    writeln!(
        out,
        "baseOffset: {} lastOffset: {last} size: {size}",
        head.base_offset
    )?;
    if options.records != Records::None {
        for batch in batches() {
            // Partitions alternate here, so a gap between offsets means nothing.
            dump_records(path, &batch, options, (&mut 0, &mut Findings::default()), out)?;
        }
    }
    Ok(())
}
