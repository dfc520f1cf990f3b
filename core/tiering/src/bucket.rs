//! The requests that tiered storage makes of an object store, as data.

use std::ops::Range;
use std::pin::Pin;

use bytes::Bytes;

/// The largest object that is read whole.
pub const OBJECT_BYTES_MAX: u64 = 256 << 20;

/// What a store names an object's content by: an ETag, a generation, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The ETag.
    pub tag: Option<String>,
    /// The generation or version id.
    pub id: Option<String>,
}

/// A request. Keys are relative to the configured prefix, with `/` between their parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Writes an object. Yields [`Response::Written`].
    Put(String, Bytes),
    /// Writes an object if it has this version, or with `None` if it does not exist. Yields [`Response::Written`].
    Swap(String, Bytes, Option<Version>),
    /// Reads an object, or exactly these bytes of it. Yields [`Response::Object`].
    Get(String, Option<Range<u64>>),
    /// Lists the objects directly in a directory. Yields [`Response::Names`].
    ListObjects(String),
    /// Lists the directories in a directory. Yields [`Response::Names`].
    ListDirs(String),
    /// Deletes objects, which need not exist. Yields [`Response::Deleted`].
    Delete(Vec<String>),
}

impl Request {
    /// The operation and its key, for messages.
    pub fn describe(&self) -> String {
        match self {
            Request::Put(key, _) | Request::Swap(key, ..) => format!("PUT {key}"),
            Request::Get(key, _) => format!("GET {key}"),
            Request::ListObjects(dir) | Request::ListDirs(dir) => format!("LIST {dir}/"),
            Request::Delete(keys) => format!("DELETE {}", keys.first().map_or("", String::as_str)),
        }
    }
}

/// The result of a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The new version.
    Written(Version),
    /// The bytes, and the version of the object.
    Object(Bytes, Version),
    /// Names without their directory.
    Names(Vec<String>),
    /// The objects are gone.
    Deleted,
}

/// The kind of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The object does not exist.
    NotFound,
    /// The condition of a swap does not hold. After a retry this may be due to the swap itself.
    Conflict,
    /// The object is shorter than the range, or too large to be read whole.
    WrongSize,
    /// Anything else: a timeout, a refusal, a full store. A write may still be applied, even later.
    Unavailable,
}

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct BucketError {
    /// Its kind.
    pub failure: Failure,
    /// Names the request and the cause.
    pub message: String,
}

impl BucketError {
    /// An error for the request that was [described](Request::describe) so.
    pub fn new(failure: Failure, request: &str, cause: impl std::fmt::Display) -> BucketError {
        let message = format!("{request} failed: {cause}");
        BucketError { failure, message }
    }
}

/// A request in flight.
pub type Pending<'a> = Pin<Box<dyn Future<Output = Result<Response, BucketError>> + Send + 'a>>;

/// An object store with atomic writes, conditional writes, and reads that see every completed write.
pub trait Bucket: Send + Sync {
    /// Sends a request.
    fn call(&self, request: Request) -> Pending<'_>;
}

fn unexpected(key: &str) -> BucketError {
    BucketError::new(Failure::Unavailable, key, "unexpected response")
}

impl dyn Bucket + '_ {
    /// See [`Request::Put`].
    pub async fn put(&self, key: &str, body: Bytes) -> Result<(), BucketError> {
        self.call(Request::Put(key.to_owned(), body)).await.map(drop)
    }

    /// See [`Request::Swap`].
    pub async fn swap(
        &self,
        key: &str,
        body: Bytes,
        expected: Option<Version>,
    ) -> Result<Version, BucketError> {
        match self.call(Request::Swap(key.to_owned(), body, expected)).await? {
            Response::Written(version) => Ok(version),
            _ => Err(unexpected(key)),
        }
    }

    /// A whole object, if it exists.
    pub async fn get(&self, key: &str) -> Result<Option<(Bytes, Version)>, BucketError> {
        match self.call(Request::Get(key.to_owned(), None)).await {
            Ok(Response::Object(bytes, version)) => Ok(Some((bytes, version))),
            Ok(_) => Err(unexpected(key)),
            Err(error) if error.failure == Failure::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// A part of an object.
    pub async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let length = range.end.saturating_sub(range.start);
        match self.call(Request::Get(key.to_owned(), Some(range))).await? {
            Response::Object(bytes, _) if bytes.len() as u64 == length => Ok(bytes),
            Response::Object(..) => Err(BucketError::new(
                Failure::WrongSize,
                &format!("GET {key}"),
                "the object is truncated",
            )),
            _ => Err(unexpected(key)),
        }
    }

    /// See [`Request::ListObjects`].
    pub async fn list_objects(&self, dir: &str) -> Result<Vec<String>, BucketError> {
        self.names(Request::ListObjects(dir.to_owned()), dir).await
    }

    /// See [`Request::ListDirs`].
    pub async fn list_dirs(&self, dir: &str) -> Result<Vec<String>, BucketError> {
        self.names(Request::ListDirs(dir.to_owned()), dir).await
    }

    async fn names(&self, request: Request, dir: &str) -> Result<Vec<String>, BucketError> {
        match self.call(request).await? {
            Response::Names(names) => Ok(names),
            _ => Err(unexpected(dir)),
        }
    }

    /// See [`Request::Delete`].
    pub async fn delete(&self, keys: Vec<String>) -> Result<(), BucketError> {
        // What S3 takes in one request.
        for some in keys.chunks(1_000) {
            self.call(Request::Delete(some.to_vec())).await?;
        }
        Ok(())
    }
}
