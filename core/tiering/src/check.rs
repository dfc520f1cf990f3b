//! Tests whether a store does what the protocol relies on. It finds a store that ignores conditions, and cannot prove one right.

use std::future::poll_fn;
use std::task::Poll;

use bytes::Bytes;

use crate::bucket::{Bucket, Failure, Pending, Request, Response, Version};
use crate::error::TierError;

/// The number of writers in a race.
const RACERS: usize = 8;

/// One property of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Objects can be written, read whole and in part, listed and deleted.
    Objects,
    /// A write with a condition that does not hold is refused.
    Conditions,
    /// Of concurrent writes with one condition, one succeeds.
    Races,
}

impl Check {
    /// All of them, in the order to run them.
    pub const ALL: [Check; 3] = [Check::Objects, Check::Conditions, Check::Races];

    /// What it shows, for people.
    pub fn title(self) -> &'static str {
        match self {
            Check::Objects => "write, read, list and delete",
            Check::Conditions => "conditional writes",
            Check::Races => "concurrent conditional writes",
        }
    }

    /// Runs it in a directory of its own, which `nonce` names, and deletes what it wrote.
    pub async fn run(self, bucket: &dyn Bucket, nonce: u64) -> Result<(), TierError> {
        let dir = format!("checks/{nonce:016x}");
        let key = format!("{dir}/object");
        let result = match self {
            Check::Objects => return objects(bucket, &dir, &key).await,
            Check::Conditions => conditions(bucket, &key).await,
            Check::Races => races(bucket, &key).await,
        };
        result.and(bucket.delete(vec![key]).await.map_err(TierError::from))
    }
}

fn unfit(cause: &str) -> TierError {
    TierError::Unfit(format!("the store cannot be used for tiered storage: {cause}"))
}

fn require(holds: bool, otherwise: &str) -> Result<(), TierError> {
    holds.then_some(()).ok_or_else(|| unfit(otherwise))
}

async fn objects(bucket: &dyn Bucket, dir: &str, key: &str) -> Result<(), TierError> {
    let body = Bytes::from_static(b"0123456789");
    bucket.put(key, body.clone()).await?;
    let (whole, part) = (bucket.get(key).await?, bucket.get_range(key, 2..5).await?);
    let listed = bucket.list_objects(dir).await?;
    bucket
        .delete(vec![key.to_owned(), format!("{key}.absent")])
        .await?;
    require(
        whole.is_some_and(|(read, _)| read == body),
        "it does not return what was just written",
    )?;
    require(part == body.slice(2..5), "it returns the wrong bytes for a range")?;
    require(listed == ["object"], "it does not list what was just written")?;
    require(
        bucket.get(key).await?.is_none(),
        "it returns an object that was deleted",
    )
}

async fn conditions(bucket: &dyn Bucket, key: &str) -> Result<(), TierError> {
    let is_refused = async |expected| match bucket.swap(key, Bytes::from_static(b"late"), expected).await {
        Err(error) if error.failure == Failure::Conflict => Ok(true),
        result => result.map(|_| false),
    };
    let first = must_swap(bucket, key, b"first", None).await?;
    require(
        is_refused(None).await?,
        "it ignores conditional writes (If-None-Match)",
    )?;
    must_swap(bucket, key, b"second", Some(first.clone())).await?;
    require(
        is_refused(Some(first)).await?,
        "it ignores conditional writes (If-Match)",
    )?;
    // A new leader has only the version that a read returns.
    let version = bucket.get(key).await?.map(|(_, version)| version);
    must_swap(bucket, key, b"third", version).await.map(drop)
}

/// A swap whose condition holds.
async fn must_swap(
    bucket: &dyn Bucket,
    key: &str,
    body: &'static [u8],
    expected: Option<Version>,
) -> Result<Version, TierError> {
    match bucket.swap(key, Bytes::from_static(body), expected).await {
        // A swap that was sent twice conflicts with itself.
        Err(error) if error.failure == Failure::Conflict => match bucket.get(key).await? {
            Some((read, version)) if read == body => Ok(version),
            _ => Err(unfit(&format!(
                "it refuses a conditional write whose condition holds: {error}"
            ))),
        },
        swapped => Ok(swapped?),
    }
}

async fn races(bucket: &dyn Bucket, key: &str) -> Result<(), TierError> {
    let mut version: Option<Version> = None;
    for round in 0..3 {
        let swap = |racer| {
            bucket.call(Request::Swap(
                key.to_owned(),
                format!("{round}.{racer}").into(),
                version.clone(),
            ))
        };
        let mut racing: Vec<Pending<'_>> = (0..RACERS).map(swap).collect();
        let (mut winners, mut failed) = (0, None);
        poll_fn(|context| {
            racing.retain_mut(|swap| match swap.as_mut().poll(context) {
                Poll::Pending => true,
                Poll::Ready(result) => {
                    winners += usize::from(matches!(result, Ok(Response::Written(_))));
                    failed = result
                        .err()
                        .filter(|it| it.failure != Failure::Conflict)
                        .or(failed.take());
                    false
                }
            });
            if racing.is_empty() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
        require(
            winners <= 1,
            &format!("{winners} of {RACERS} concurrent conditional writes succeeded"),
        )?;
        // Stores throttle writes to one key, so losers may fail in any way.
        if let Some(error) = failed.filter(|_| winners == 0) {
            return Err(error.into());
        }
        version = bucket.get(key).await?.map(|(_, version)| version);
    }
    Ok(())
}
