//! The segments that a group of old ones becomes. Usually that is one, but rewritten batches can be larger than they were: by
//! another compression level, or by a delete horizon. Kafka cannot open a segment beyond 2 GiB (KAFKA-20036).

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;
use wire::records::BatchHeader;

use super::Output;
use crate::log::LogToClean;
use crate::segment::{Segment, SegmentFiles};

/// See the module.
#[derive(Debug)]
pub(super) struct Outputs {
    /// In order; batches go to the last.
    pub(super) all: Vec<Output>,
    /// The most bytes of one.
    limit: u64,
    /// The offset after the last batch.
    end: Offset,
}

impl Outputs {
    /// Begins the output for these segments.
    pub(super) fn begin(log: &LogToClean, old: &[Arc<Segment>]) -> io::Result<Outputs> {
        // A full segment that grows a little is not worth a split.
        let read: u64 = old.iter().map(|segment| segment.size()).sum();
        let limit = read.max(log.config.segment_bytes.into()) / 2 * 3;
        let mut outputs = Outputs {
            all: Vec::new(),
            limit: limit.min(i32::MAX as u64),
            end: old.first().map_or(Offset::ZERO, |first| first.base_offset()),
        };
        outputs.roll(log)?;
        Ok(outputs)
    }

    /// The next one begins where the last ends: a start finds by their ranges which old segments they replace.
    fn roll(&mut self, log: &LogToClean) -> io::Result<()> {
        let files = SegmentFiles::new(&log.dir, self.end);
        let output = Output::create(&log.disk, files, log.config.index_interval_bytes)?;
        self.all.push(output);
        Ok(())
    }

    /// Takes a batch in.
    pub(super) fn add(&mut self, log: &LogToClean, bytes: Bytes, header: &BatchHeader) -> io::Result<()> {
        if self
            .all
            .last()
            .is_some_and(|last| last.would_exceed(bytes.len(), self.limit))
        {
            self.roll(log)?;
        }
        self.end = Offset(header.last_offset().0.saturating_add(1));
        if let Some(last) = self.all.last_mut() {
            last.add(
                bytes,
                (header.base_offset, header.last_offset()),
                header.max_timestamp,
            );
        }
        Ok(())
    }

    /// Writes what was taken in. Yields how much it was.
    pub(super) fn write(&mut self) -> io::Result<u64> {
        self.all.iter_mut().map(Output::write).sum()
    }
}
