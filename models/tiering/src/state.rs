//! The bucket and the leaders. A segment is one record, and a record is the epoch that wrote it.

use std::collections::BTreeSet;

pub type Epoch = u8;

/// An uploaded segment. Its name has the writer and a nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Object {
    pub offset: u8,
    pub record: Epoch,
    pub writer: Epoch,
    pub nonce: u8,
}

/// Version 0 stands for a manifest that does not exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Manifest {
    pub version: u8,
    pub writer: Epoch,
    pub start: u8,
    /// The records from offset 0 on. Those below `start` stand for the manifest's leader epochs.
    pub records: Vec<Epoch>,
    pub segments: BTreeSet<Object>,
    pub garbage: BTreeSet<Object>,
}

impl Manifest {
    pub fn end(&self) -> u8 {
        self.records.len() as u8
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Request {
    Put(Object),
    /// With the expected version, or without a condition.
    Swap(Manifest, Option<u8>),
    Delete(BTreeSet<Object>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bucket {
    pub manifest: Manifest,
    pub objects: BTreeSet<Object>,
    /// Whether a manifest was ever replaced by one with a lower start or other records.
    pub went_back: bool,
}

impl Bucket {
    /// Returns whether the request succeeded.
    pub fn apply(&mut self, request: Request) -> bool {
        match request {
            Request::Put(object) => drop(self.objects.insert(object)),
            Request::Delete(objects) => self.objects.retain(|it| !objects.contains(it)),
            Request::Swap(_, Some(expected)) if expected != self.manifest.version => return false,
            Request::Swap(manifest, _) => {
                let old = std::mem::replace(&mut self.manifest, manifest);
                self.went_back |= self.manifest.start < old.start || !self.manifest.records.starts_with(&old.records);
            }
        }
        true
    }
}

/// What a leader may do with the manifest that it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Access {
    #[default]
    Unknown,
    Loaded,
    Fenced,
    /// It has read a later writer's manifest.
    Superseded,
}

/// The leader of one epoch. It never learns that it was deposed, except from the manifest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Leader {
    pub epoch: Epoch,
    /// From offset 0, including what local retention has deleted.
    pub log: Vec<Epoch>,
    pub local_start: u8,
    pub committed: u8,
    /// It was elected uncleanly, and does not serve yet.
    pub awaits_manifest: bool,
    /// Its successor was elected uncleanly, so its own followers may still acknowledge.
    pub keeps_followers: bool,
    pub access: Access,
    pub manifest: Manifest,
    pub staged: Option<Object>,
    pub uploads: u8,
}

impl Leader {
    pub fn matches(&self) -> bool {
        self.log.starts_with(&self.manifest.records)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    pub bucket: Bucket,
    /// By epoch.
    pub leaders: Vec<Leader>,
    /// Requests that have failed, and may still be applied.
    pub late: BTreeSet<Request>,
    pub failures: u8,
}
