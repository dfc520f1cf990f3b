//! A directory as a bucket. A file lock makes swaps atomic between processes, which `object_store`'s local store cannot do.

use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ring::digest::{SHA256, digest};
use tiering::{Bucket, BucketError, Failure, OBJECT_BYTES_MAX, Pending, Request, Response, Version};
use tokio::sync::Semaphore;

use crate::buffer::Buffers;

/// Locked for each swap.
const LOCK: &str = ".lock";
/// The directory in which objects are written before they get their names.
const INCOMING: &str = ".incoming";
/// An older file in there belongs to a process that has died.
const ABANDONED: Duration = Duration::from_secs(3_600);
/// A request that hangs keeps its thread and its body after its timeout.
const REQUESTS_MAX: usize = 32;

#[derive(Clone)]
pub(crate) struct Directory {
    root: PathBuf,
    timeout: Duration,
    running: Arc<Semaphore>,
    buffers: Buffers,
}

type Outcome = Result<Response, (Failure, String)>;

fn unavailable(error: io::Error) -> (Failure, String) {
    (Failure::Unavailable, error.to_string())
}

fn if_there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn version(content: &[u8]) -> Version {
    Version {
        tag: Some(
            digest(&SHA256, content)
                .as_ref()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect(),
        ),
        id: None,
    }
}

/// Creates a directory and those above it, durably.
fn create_dir(dir: &Path) -> io::Result<()> {
    let Some(parent) = dir.parent().filter(|_| !dir.is_dir()) else {
        return Ok(());
    };
    create_dir(parent)?;
    fs::create_dir_all(dir)?;
    File::open(parent)?.sync_all()
}

impl Directory {
    pub(crate) fn new(root: PathBuf, timeout: Duration) -> Directory {
        Directory {
            root,
            timeout,
            running: Arc::new(Semaphore::new(REQUESTS_MAX)),
            buffers: Buffers::default(),
        }
    }

    fn apply(&self, request: &Request) -> Outcome {
        match request {
            Request::Put(key, body) => {
                self.write(key, body).map_err(unavailable)?;
                Ok(Response::Written(Version::default()))
            }
            Request::Swap(key, body, expected) => self.swap(key, body, expected.as_ref()),
            Request::Get(key, range) => self.get(key, range.clone()),
            Request::ListObjects(dir) => self.list(dir, fs::FileType::is_file).map_err(unavailable),
            Request::ListDirs(dir) => self.list(dir, fs::FileType::is_dir).map_err(unavailable),
            Request::Delete(keys) => {
                for path in keys.iter().map(|key| self.root.join(key)) {
                    if_there(fs::remove_file(&path)).map_err(unavailable)?;
                    // Only a check leaves its directory empty, and nobody else writes there.
                    path.parent().filter(|dir| *dir != self.root).map(fs::remove_dir);
                }
                Ok(Response::Deleted)
            }
        }
    }

    fn write(&self, key: &str, body: &[u8]) -> io::Result<()> {
        let (path, incoming) = (self.root.join(key), self.root.join(INCOMING));
        let dir = path.parent().unwrap_or(&self.root);
        create_dir(&incoming)?;
        remove_abandoned(&incoming);
        let temporary = incoming.join(format!(
            "{:016x}",
            getrandom::u64().map_err(|it| io::Error::other(it.to_string()))?
        ));
        let written = (|| {
            let mut file = File::create_new(&temporary)?;
            file.write_all(body)?;
            file.sync_data()?;
            create_dir(dir)?;
            fs::rename(&temporary, &path)
        })();
        written.inspect_err(|_| drop(fs::remove_file(&temporary)))?;
        File::open(dir)?.sync_all()
    }

    fn swap(&self, key: &str, body: &[u8], expected: Option<&Version>) -> Outcome {
        let locked = create_dir(&self.root).and_then(|()| File::create(self.root.join(LOCK)));
        let _lock = locked
            .and_then(|file| file.lock().map(|()| file))
            .map_err(unavailable)?;
        let found = match self.get(key, None) {
            Ok(Response::Object(_, version)) => Some(version),
            Ok(_) | Err((Failure::NotFound, _)) => None,
            Err(error) => return Err(error),
        };
        if found.as_ref() != expected {
            return Err((Failure::Conflict, "the object has changed".to_owned()));
        }
        self.write(key, body).map_err(unavailable)?;
        Ok(Response::Written(version(body)))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> Outcome {
        let file = if_there(File::open(self.root.join(key))).map_err(unavailable)?;
        let file = file.ok_or_else(|| (Failure::NotFound, "no such file".to_owned()))?;
        let size = file.metadata().map_err(unavailable)?.len();
        let Range { start, end } = range.clone().unwrap_or(0..size);
        if end > size || range.is_none() && size > OBJECT_BYTES_MAX {
            return Err((
                Failure::WrongSize,
                format!("the file has an unexpected size of {size} bytes"),
            ));
        }
        let mut body = self
            .buffers
            .take(usize::try_from(end.saturating_sub(start)).unwrap_or(0));
        file.read_exact_at(body.bytes_mut(), start).map_err(unavailable)?;
        let body = body.freeze();
        let version = range.map_or_else(|| version(&body), |_| Version::default());
        Ok(Response::Object(body, version))
    }

    fn list(&self, dir: &str, is_wanted: fn(&fs::FileType) -> bool) -> io::Result<Response> {
        let mut names = Vec::new();
        for entry in if_there(fs::read_dir(self.root.join(dir)))?.into_iter().flatten() {
            let entry = entry?;
            if is_wanted(&entry.file_type()?) {
                names.extend(entry.file_name().into_string());
            }
        }
        names.sort();
        Ok(Response::Names(names))
    }
}

fn remove_abandoned(incoming: &Path) {
    for entry in fs::read_dir(incoming).into_iter().flatten().flatten() {
        let age = entry
            .metadata()
            .and_then(|it| it.modified())
            .ok()
            .and_then(|it| it.elapsed().ok());
        if age.is_some_and(|age| age > ABANDONED) {
            // Another broker may have been faster.
            let _ = fs::remove_file(entry.path());
        }
    }
}

impl Bucket for Directory {
    /// On another thread, so that a mount that hangs blocks neither its caller nor a shutdown.
    fn call(&self, request: Request) -> Pending<'_> {
        let (own, described) = (self.clone(), request.describe());
        Box::pin(async move {
            let applying = async {
                let permit = self.running.clone().acquire_owned().await.ok()?;
                let apply = move || {
                    let _permit = permit;
                    own.apply(&request)
                };
                tokio::task::spawn_blocking(apply).await.ok()
            };
            let outcome = tokio::time::timeout(self.timeout, applying).await.ok().flatten();
            let late = || {
                Err((
                    Failure::Unavailable,
                    format!("no response within {} ms", self.timeout.as_millis()),
                ))
            };
            outcome
                .unwrap_or_else(late)
                .map_err(|(failure, cause)| BucketError::new(failure, &described, cause))
        })
    }
}
