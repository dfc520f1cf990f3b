//! Topics, partitions and in-sync sets under `/brokers/topics`, for people and tools that look.
//!
//! They follow what is committed, a moment later. No decision waits for them, and none reads them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use metadata::Image;
use metadata::image::Topic;
use zookeeper_client::Error;

use crate::session::{Fence, Write};
use crate::znodes::{self, TOPICS};
use crate::{EnsembleError, Host};

/// How often a newer image is looked for: what changes meanwhile is written once.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The pause after ZooKeeper has refused something.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// So many znodes are looked at at a time; what the controller decides waits behind them.
const AT_A_TIME: usize = 200;

/// A path and its content.
type Znode = (String, Vec<u8>);

/// Until the term is over.
pub(crate) async fn show(fence: &Fence, host: &dyn Host) -> Result<(), EnsembleError> {
    let mut shown: Option<Arc<Image>> = None;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let image = host.image();
        // An image from before the term may be older than what is shown.
        if image.position.epoch < fence.epoch || shown.as_ref().is_some_and(|it| Arc::ptr_eq(it, &image)) {
            continue;
        }
        shown = match change(fence, shown.as_deref(), &image).await {
            Ok(()) => Some(image),
            // Somebody has changed them by hand: that costs no term, and all are looked at again.
            Err(EnsembleError::Request(Error::NoNode | Error::NodeExists | Error::NotEmpty)) => None,
            Err(error @ EnsembleError::Deposed) => return Err(error),
            // A session that is in trouble ends the term elsewhere. What is only shown never does.
            Err(error) => {
                tracing::warn!(
                    "cannot update {TOPICS}; only external tools that read it are affected: {error}"
                );
                tokio::time::sleep(RETRY_AFTER).await;
                None
            }
        };
    }
}

/// From what is `shown`, or from anything.
async fn change(fence: &Fence, shown: Option<&Image>, image: &Image) -> Result<(), EnsembleError> {
    let names = match shown {
        Some(shown) => shown.topics.iter().map(|it| it.name.to_string()).collect(),
        None => {
            put(fence, &mut vec![(TOPICS.to_owned(), Vec::new())]).await?;
            fence.session.client.list_children(TOPICS).await?
        }
    };
    for name in names {
        let path = format!("{TOPICS}/{name}");
        let is_same = match (image.topics.by_name(&name), shown) {
            (None, _) => false,
            (Some(topic), Some(shown)) => shown.topics.by_id(topic.id).is_some(),
            (Some(topic), None) => {
                let read = fence.session.read(&path).await?;
                read.and_then(|(data, _)| znodes::text_in(&data, "topic_id")) == Some(topic.id.to_string())
            }
        };
        if !is_same {
            remove(fence, path).await?;
        }
    }
    let mut wanted = Vec::new();
    for topic in image.topics.iter() {
        let before = shown.and_then(|shown| shown.topics.by_id(topic.id));
        if !before.is_some_and(|before| Arc::ptr_eq(before, topic)) {
            changed(fence, before.map(|it| &**it), topic, &mut wanted);
        }
        if wanted.len() >= AT_A_TIME {
            put(fence, &mut wanted).await?;
        }
    }
    put(fence, &mut wanted).await
}

/// The znodes of a topic that may differ, parents first.
fn changed(fence: &Fence, before: Option<&Topic>, topic: &Topic, wanted: &mut Vec<Znode>) {
    let path = format!("{TOPICS}/{}", topic.name);
    wanted.push((path.clone(), znodes::topic(topic)));
    if before.is_none() {
        wanted.push((format!("{path}/partitions"), Vec::new()));
    }
    for (index, partition) in &topic.partitions {
        match before.and_then(|before| before.partition(*index)) {
            Some(before) if Arc::ptr_eq(before, partition) => continue,
            Some(_) => {}
            None => wanted.push((format!("{path}/partitions/{index}"), Vec::new())),
        }
        let state = znodes::state(partition, fence.epoch);
        wanted.push((format!("{path}/partitions/{index}/state"), state));
    }
}

/// Writes those that are missing or say something else.
async fn put(fence: &Fence, wanted: &mut Vec<Znode>) -> Result<(), EnsembleError> {
    for some in std::mem::take(wanted).chunks(AT_A_TIME) {
        let found = try_join_all(some.iter().map(|(path, _)| fence.session.read(path))).await?;
        let write = |((path, data), found): (&Znode, Option<(Vec<u8>, _)>)| match found {
            None => Some(Write::Create(path.clone(), data.clone())),
            Some((there, _)) if znodes::say_the_same(&there, data) => None,
            Some(_) => Some(Write::Set(path.clone(), data.clone())),
        };
        fence
            .write(some.iter().zip(found).filter_map(write).collect())
            .await?;
    }
    Ok(())
}

/// Removes a znode with all that is under it.
async fn remove(fence: &Fence, path: String) -> Result<(), EnsembleError> {
    let (mut all, mut listed) = (vec![path], 0);
    while listed < all.len() {
        let parents: Vec<String> = all.iter().skip(listed).take(AT_A_TIME).cloned().collect();
        listed += parents.len();
        let lists = parents
            .iter()
            .map(|path| fence.session.client.list_children(path));
        for (names, parent) in try_join_all(lists).await?.into_iter().zip(&parents) {
            all.extend(names.iter().map(|name| format!("{parent}/{name}")));
        }
    }
    fence
        .write(all.into_iter().rev().map(Write::Delete).collect())
        .await
}
