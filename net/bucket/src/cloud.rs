//! S3, GCS and Azure, through `object_store`.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, ObjectStore, PutMode, UpdateVersion};
use tiering::{Bucket, BucketError, Failure, OBJECT_BYTES_MAX, Pending, Request, Response, Version};

use crate::buffer::Buffers;
use crate::config::{Cloud, ConfigError};
use crate::credentials::{Environment, build};

/// A listing takes one request for each 1,000 objects.
const LIST_TIMEOUTS: u32 = 10;
/// Stores put whole documents into their errors.
const MESSAGE_CHARS_MAX: usize = 300;

pub(crate) struct CloudBucket {
    store: Arc<dyn ObjectStore>,
    prefix: String,
    timeout: Duration,
    buffers: Buffers,
}

type Outcome = Result<Response, (Failure, String)>;

impl CloudBucket {
    pub(crate) fn open(cloud: &Cloud, environment: Environment<'_>) -> Result<CloudBucket, ConfigError> {
        Ok(CloudBucket {
            store: build(cloud, environment)?,
            prefix: cloud.prefix.clone(),
            timeout: cloud.timeout,
            buffers: Buffers::default(),
        })
    }

    fn path(&self, key: &str) -> Path {
        Path::from(format!("{}{key}", self.prefix))
    }

    async fn send(&self, request: Request) -> Outcome {
        match request {
            Request::Put(key, body) => self.put(&key, body, PutMode::Overwrite).await,
            Request::Swap(key, body, None) => self.put(&key, body, PutMode::Create).await,
            Request::Swap(key, body, Some(Version { tag, id })) => {
                self.put(
                    &key,
                    body,
                    PutMode::Update(UpdateVersion {
                        e_tag: tag,
                        version: id,
                    }),
                )
                .await
            }
            Request::Get(key, range) => self.get(&key, range).await,
            Request::ListObjects(dir) => Ok(names(
                self.list(&dir).await?.objects.into_iter().map(|it| it.location),
            )),
            Request::ListDirs(dir) => Ok(names(self.list(&dir).await?.common_prefixes.into_iter())),
            Request::Delete(keys) => {
                let paths: Vec<_> = keys.iter().map(|key| Ok(self.path(key))).collect();
                let mut results = self.store.delete_stream(stream::iter(paths).boxed());
                while let Some(result) = results.next().await {
                    result.map(drop).map_err(classify).or_else(|it| {
                        if it.0 == Failure::NotFound {
                            Ok(())
                        } else {
                            Err(it)
                        }
                    })?;
                }
                Ok(Response::Deleted)
            }
        }
    }

    async fn put(&self, key: &str, body: Bytes, mode: PutMode) -> Outcome {
        let written = self
            .store
            .put_opts(&self.path(key), body.into(), mode.into())
            .await
            .map_err(classify)?;
        Ok(Response::Written(Version {
            tag: written.e_tag,
            id: written.version,
        }))
    }

    async fn get(&self, key: &str, range: Option<Range<u64>>) -> Outcome {
        let options = GetOptions {
            range: range.clone().map(GetRange::Bounded),
            ..GetOptions::default()
        };
        let found = self
            .store
            .get_opts(&self.path(key), options)
            .await
            .map_err(classify)?;
        if range.is_none() && found.meta.size > OBJECT_BYTES_MAX {
            return Err((
                Failure::WrongSize,
                format!("the object is larger than {OBJECT_BYTES_MAX} bytes"),
            ));
        }
        let version = Version {
            tag: found.meta.e_tag.clone(),
            id: found.meta.version.clone(),
        };
        // An allocation of its own, as the cache has reserved. A slice could pin a larger network buffer.
        let length = usize::try_from(found.range.end - found.range.start).unwrap_or(0);
        let (mut body, mut chunks) = (self.buffers.take(length), found.into_stream());
        let mut rest = body.bytes_mut();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(classify)?;
            let too_long = || {
                (
                    Failure::Unavailable,
                    "the response is longer than announced".to_owned(),
                )
            };
            rest.split_off_mut(..chunk.len())
                .ok_or_else(too_long)?
                .copy_from_slice(&chunk);
        }
        match rest.is_empty() {
            true => Ok(Response::Object(body.freeze(), version)),
            false => Err((Failure::Unavailable, "the response is incomplete".to_owned())),
        }
    }

    async fn list(&self, dir: &str) -> Result<object_store::ListResult, (Failure, String)> {
        self.store
            .list_with_delimiter(Some(&self.path(dir)))
            .await
            .map_err(classify)
    }
}

fn names(paths: impl Iterator<Item = Path>) -> Response {
    Response::Names(
        paths
            .filter_map(|path| path.filename().map(str::to_owned))
            .collect(),
    )
}

fn classify(error: Error) -> (Failure, String) {
    let cause = cause(&error);
    let is_bucket_missing = ["NoSuchBucket", "ContainerNotFound"]
        .iter()
        .any(|code| cause.contains(code));
    let failure = match error {
        // No object is known to be absent from a bucket that is not there.
        _ if is_bucket_missing => Failure::Unavailable,
        Error::NotFound { .. } => Failure::NotFound,
        // Garage reports an absent key inside the response to DeleteObjects, where S3 reports a deletion.
        _ if error.to_string().ends_with("(code: NoSuchKey)") => Failure::NotFound,
        Error::AlreadyExists { .. } | Error::Precondition { .. } => Failure::Conflict,
        _ if cause.contains("InvalidRange") => Failure::WrongSize,
        _ => Failure::Unavailable,
    };
    (failure, cause)
}

/// The store's code and message, or else the innermost error, on one line.
fn cause(error: &Error) -> String {
    let innermost = std::iter::successors(Some(error as &dyn std::error::Error), |it| it.source()).last();
    let text = innermost.map(ToString::to_string).unwrap_or_default();
    let element = |name: &str| Some(text.split_once(&format!("<{name}>"))?.1.split_once('<')?.0);
    let short = element("Code").map(|code| format!("{code}: {}", element("Message").unwrap_or_default()));
    let line = short.as_deref().unwrap_or(&text).chars().take(MESSAGE_CHARS_MAX);
    line.map(|it| if it.is_control() { ' ' } else { it }).collect()
}

impl Bucket for CloudBucket {
    fn call(&self, request: Request) -> Pending<'_> {
        Box::pin(async move {
            let described = request.describe();
            let timeout = match request {
                Request::ListObjects(_) | Request::ListDirs(_) => self.timeout.saturating_mul(LIST_TIMEOUTS),
                _ => self.timeout,
            };
            let late = |_| {
                Err((
                    Failure::Unavailable,
                    format!("no response within {} ms", timeout.as_millis()),
                ))
            };
            let outcome = tokio::time::timeout(timeout, self.send(request))
                .await
                .unwrap_or_else(late);
            outcome.map_err(|(failure, cause)| BucketError::new(failure, &described, cause))
        })
    }
}
