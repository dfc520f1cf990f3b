//! The metadata log as ZooKeeper keeps it: a snapshot, and stretches of batches behind it.
//!
//! Names say what each holds, `FIRST-END-EPOCH` and `END-EPOCH`, so that one listing tells where two logs part. Each begins
//! with its size in eight bytes. What does not fit into one znode goes on in `NAME.1`, `NAME.2` under `/gracchus/parts`,
//! which are written first and removed last: whatever is listed is whole.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use futures_util::future::try_join_all;
use model::{LeaderEpoch, Offset};
use quorum::raft::{Body, LogPoint, LogView, parts_from};
use tokio::sync::Notify;
use wire::records::batches;

use crate::EnsembleError;
use crate::session::{Fence, Write};
use crate::znodes::{LOG, PARTS, REQUEST_BYTES, SNAPSHOTS};

/// So many stretches are asked for at a time, unless they have more records than the next.
const READ_STRETCHES: usize = 256;
const READ_RECORDS: i64 = 20_000;

/// Batches of one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stretch {
    first: Offset,
    end: LogPoint,
}

impl Stretch {
    fn name(&self) -> String {
        format!("{:020}-{}", self.first.0, name_of(self.end))
    }

    fn named(name: &str) -> Option<Stretch> {
        let (first, end) = name.split_once('-')?;
        Some(Stretch {
            first: Offset(first.parse().ok()?),
            end: point_named(end)?,
        })
    }

    /// That of batches which are whole, and follow one another.
    fn of(records: &Bytes) -> Option<Stretch> {
        let mut stretch: Option<Stretch> = None;
        for batch in batches(records) {
            let batch = batch.ok()?;
            let header = batch.header();
            let end = LogPoint {
                epoch: header.leader_epoch,
                offset: header.last_offset().checked_add(1)?,
            };
            let first = match stretch {
                None => header.base_offset,
                Some(it) if it.end.offset == header.base_offset && it.end.epoch == end.epoch => it.first,
                Some(_) => return None,
            };
            stretch = Some(Stretch { first, end });
        }
        stretch
    }
}

fn name_of(end: LogPoint) -> String {
    format!("{:020}-{:010}", end.offset.0, end.epoch.0)
}

fn point_named(name: &str) -> Option<LogPoint> {
    let (offset, epoch) = name.split_once('-')?;
    Some(LogPoint {
        epoch: LeaderEpoch(epoch.parse().ok()?),
        offset: Offset(offset.parse().ok()?),
    })
}

fn damaged(folder: &str, name: &str) -> EnsembleError {
    EnsembleError::Damaged(format!("{folder}/{name}"))
}

/// What the names say.
#[derive(Debug, Default)]
struct Outline {
    /// The end of the snapshot; zero without one.
    start: LogPoint,
    /// The first may begin before that.
    stretches: VecDeque<Stretch>,
}

impl Outline {
    fn of(snapshots: &[String], log: &[String]) -> Result<Outline, EnsembleError> {
        let mut outline = Outline::default();
        for name in snapshots {
            let end = point_named(name).ok_or_else(|| damaged(SNAPSHOTS, name))?;
            outline.start = outline.start.max(end);
        }
        let named = |name: &String| Stretch::named(name).ok_or_else(|| damaged(LOG, name));
        let stretches = log.iter().map(named).collect::<Result<BTreeSet<_>, _>>()?;
        for stretch in stretches {
            let end = outline.end();
            if stretch.end.offset <= outline.start.offset {
                continue;
            }
            let is_next = stretch.first == end.offset || stretch.first < end.offset && end == outline.start;
            if !is_next || stretch.end <= end {
                return Err(damaged(LOG, &format!("{:020}-*", end.offset.0)));
            }
            outline.stretches.push_back(stretch);
        }
        Ok(outline)
    }

    /// What to read for a log that ends at an offset.
    fn behind(&self, from: Offset) -> Vec<Stretch> {
        let at = self.stretches.partition_point(|it| it.end.offset <= from);
        let some = self.stretches.range(at..).take(READ_STRETCHES);
        let near = some.take_while(|it| it.first.0.saturating_sub(from.0) < READ_RECORDS);
        near.copied().collect()
    }
}

impl LogView for Outline {
    fn start(&self) -> LogPoint {
        self.start
    }

    fn end(&self) -> LogPoint {
        self.stretches.back().map_or(self.start, |last| last.end)
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> LogPoint {
        let last = self.stretches.iter().rfind(|it| it.end.epoch <= epoch);
        last.map_or(self.start, |last| last.end)
    }

    fn latest_snapshot(&self) -> Option<LogPoint> {
        Some(self.start).filter(|start| start.offset > Offset::ZERO)
    }
}

/// The log in ZooKeeper, for the one who may write it.
pub(crate) struct Kept<'a> {
    fence: &'a Fence,
    outline: RefCell<Outline>,
    grown: Notify,
}

impl<'a> Kept<'a> {
    /// Looks at what is there, and removes what earlier controllers left half done.
    pub(crate) async fn open(fence: &'a Fence) -> Result<Kept<'a>, EnsembleError> {
        let client = &fence.session.client;
        let snapshots = client.list_children(SNAPSHOTS).await?;
        let log = client.list_children(LOG).await?;
        let outline = Outline::of(&snapshots, &log)?;
        let mut needed: BTreeSet<_> = outline.stretches.iter().map(Stretch::name).collect();
        needed.insert(name_of(outline.start));
        let kept = Kept {
            fence,
            outline: RefCell::new(outline),
            grown: Notify::new(),
        };
        kept.remove(snapshots, log, &|name| !needed.contains(name))
            .await?;
        Ok(kept)
    }

    pub(crate) fn start(&self) -> LogPoint {
        self.outline.borrow().start
    }

    pub(crate) fn end(&self) -> LogPoint {
        self.outline.borrow().end()
    }

    /// Waits until something was appended in this term, and the node has been told: it decides from then on.
    pub(crate) async fn grown(&self) {
        self.grown.notified().await;
    }

    /// The answer to a fetch of a log that ends there.
    pub(crate) async fn read(&self, end: LogPoint) -> Result<Body, EnsembleError> {
        if let Some(body) = parts_from(&*self.outline.borrow(), end) {
            return Ok(body);
        }
        let stretches = self.outline.borrow().behind(end.offset);
        let mut records = Vec::new();
        for whole in try_join_all(stretches.iter().map(|it| self.read_stretch(*it))).await? {
            let lacking = batches(&whole).map_while(Result::ok);
            for batch in lacking.filter(|batch| batch.header().base_offset >= end.offset) {
                records.extend_from_slice(batch.bytes());
            }
        }
        Ok(Body::Records {
            high_watermark: self.end().offset,
            records: records.into(),
        })
    }

    async fn read_stretch(&self, stretch: Stretch) -> Result<Bytes, EnsembleError> {
        let name = stretch.name();
        let (size, mut whole) = self.read_head(LOG, &name).await?;
        while (whole.len() as u64) < size {
            whole.extend(self.read_part(&name, whole.len() as u64).await?);
        }
        let whole = Some(Bytes::from(whole)).filter(|whole| Stretch::of(whole) == Some(stretch));
        whole.ok_or_else(|| damaged(LOG, &name))
    }

    /// The answer to a fetch of the snapshot: one znode's worth.
    pub(crate) async fn read_snapshot(&self, id: LogPoint, position: u64) -> Result<Body, EnsembleError> {
        let name = name_of(id);
        let (size, mut bytes) = self.read_head(SNAPSHOTS, &name).await?;
        if position > 0 {
            bytes = self.read_part(&name, position).await?;
        }
        Ok(Body::SnapshotPart {
            size,
            position,
            bytes: bytes.into(),
        })
    }

    /// The size of the whole, and its beginning.
    async fn read_head(&self, folder: &str, name: &str) -> Result<(u64, Vec<u8>), EnsembleError> {
        let read = self.fence.session.read(&format!("{folder}/{name}")).await?;
        let head = read.as_ref().and_then(|(data, _)| data.split_first_chunk());
        let (size, first) = head.ok_or_else(|| damaged(folder, name))?;
        Ok((u64::from_be_bytes(*size), first.to_vec()))
    }

    async fn read_part(&self, name: &str, position: u64) -> Result<Vec<u8>, EnsembleError> {
        let name = format!("{name}.{}", position / REQUEST_BYTES as u64);
        let read = self.fence.session.read(&format!("{PARTS}/{name}")).await?;
        let is_there = |data: &Vec<u8>| !data.is_empty() && position.is_multiple_of(REQUEST_BYTES as u64);
        let part = read.map(|(data, _)| data).filter(is_there);
        part.ok_or_else(|| damaged(PARTS, &name))
    }

    /// Appends the batches that the node has behind [`Kept::end`]. They are committed once this has returned.
    pub(crate) async fn append(&self, records: &Bytes) -> Result<(), EnsembleError> {
        let end = self.end().offset;
        let stretch = Stretch::of(records).filter(|it| it.first == end && it.end.epoch == self.fence.epoch);
        let stretch = stretch.ok_or(EnsembleError::Deposed)?;
        self.put(LOG, &stretch.name(), records).await?;
        self.outline.borrow_mut().stretches.push_back(stretch);
        self.grown.notify_one();
        Ok(())
    }

    /// Writes a snapshot, and removes all that it takes the place of.
    pub(crate) async fn begin_with(&self, id: LogPoint, snapshot: &[u8]) -> Result<(), EnsembleError> {
        self.put(SNAPSHOTS, &name_of(id), snapshot).await?;
        let (snapshots, log) = {
            let mut outline = self.outline.borrow_mut();
            let older = outline.latest_snapshot().map(name_of);
            outline.start = id;
            let held = outline.stretches.partition_point(|it| it.end.offset <= id.offset);
            let log: Vec<_> = outline.stretches.drain(..held).map(|it| it.name()).collect();
            (Vec::from_iter(older), log)
        };
        // By name: parts of a stretch that is being appended belong to nothing yet.
        let gone: BTreeSet<String> = snapshots.iter().chain(&log).cloned().collect();
        self.remove(snapshots, log, &|name| gone.contains(name)).await
    }

    async fn put(&self, folder: &str, name: &str, whole: &[u8]) -> Result<(), EnsembleError> {
        let mut pieces = whole.chunks(REQUEST_BYTES);
        let head = [
            &(whole.len() as u64).to_be_bytes(),
            pieces.next().unwrap_or_default(),
        ]
        .concat();
        for (number, piece) in (1..).zip(pieces) {
            let part = Write::Create(format!("{PARTS}/{name}.{number}"), piece.to_vec());
            self.fence.write(vec![part]).await?;
        }
        let head = Write::Create(format!("{folder}/{name}"), head);
        self.fence.write(vec![head]).await
    }

    /// Removes those of some snapshots and stretches, and of all parts, whose name is to go.
    async fn remove(
        &self,
        snapshots: Vec<String>,
        log: Vec<String>,
        goes: &dyn Fn(&str) -> bool,
    ) -> Result<(), EnsembleError> {
        let parts = self.fence.session.client.list_children(PARTS).await?;
        let mut writes = Vec::new();
        for (folder, names) in [(SNAPSHOTS, snapshots), (LOG, log), (PARTS, parts)] {
            let going = names
                .iter()
                .filter(|name| goes(name.split('.').next().unwrap_or_default()));
            writes.extend(going.map(|name| Write::Delete(format!("{folder}/{name}"))));
        }
        self.fence.write(writes).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outline(snapshots: &[&str], log: &[&str]) -> Result<Outline, EnsembleError> {
        let names = |all: &[&str]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
        Outline::of(&names(snapshots), &names(log))
    }

    fn point(offset: i64, epoch: i32) -> LogPoint {
        LogPoint {
            epoch: LeaderEpoch(epoch),
            offset: Offset(offset),
        }
    }

    #[test]
    fn the_log_goes_on_from_the_newest_snapshot_whatever_was_left_before_it() {
        let log = ["9-12-3", "0-2-1", "4-9-1", "12-13-5"];
        let outline = outline(&["6-1", "2-1"], &log).unwrap();
        assert_eq!((outline.start(), outline.end()), (point(6, 1), point(13, 5)));
        assert_eq!(outline.behind(Offset(10))[0].first, Offset(9));
        assert_eq!(
            parts_from(&outline, point(3, 1)),
            Some(Body::Snapshot(point(6, 1)))
        );
        assert_eq!(parts_from(&outline, point(10, 3)), None);
        // A controller of epoch 4 wrote to its own disk only.
        assert_eq!(
            parts_from(&outline, point(15, 4)),
            Some(Body::Diverging(point(12, 3)))
        );
    }

    #[test]
    fn a_log_with_a_hole_or_a_stranger_is_not_taken() {
        for log in [
            &["0-2-1", "3-4-1"][..],
            &["1-2-1"],
            &["0-2-2", "2-3-1"],
            &["0-2-1", "1-3-1"],
            &["x"],
        ] {
            assert!(
                matches!(outline(&[], log), Err(EnsembleError::Damaged(_))),
                "{log:?}"
            );
        }
    }
}
