//! The end of a mirror: its copies become topics like any other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::{Client, ConfigChange, IsolationLevel, OffsetSpec, Topic};
use model::{CONSUMER_OFFSETS, TopicPartition};
use tokio::time::{sleep, timeout};
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};

use crate::partition::PAUSE;
use crate::progress::{Notice, NoticeKind, Progress};
use crate::requests::Job;
use crate::run::Run;
use crate::settings::{self, MIRROR_SOURCE};
use crate::status::offsets;
use crate::topics::{Purpose, alter, settings_of};
use crate::{Mirror, MirrorError, Selection, Until};

/// How often the source may turn out to have more than was copied.
const ROUNDS: usize = 3;
/// How long a broker is given to learn that topics are no copies any more.
const SPREADING: Duration = Duration::from_secs(10);
/// The kind of resource that a topic is.
const TOPIC: i8 = 2;
const ORPHAN: &str = "not promoted, because the topic does not exist on the source: delete it, or promote it with \
     --source-lost";

impl Mirror {
    pub(crate) async fn catch_up_and_open(
        &self,
        on_progress: &mut (dyn FnMut(&Progress) + Send),
    ) -> Result<Progress, MirrorError> {
        let mut progress = self.catch_up(&Progress::default(), on_progress).await?;
        let mut obstacle = String::new();
        for _ in 0..ROUNDS {
            // A producer that writes now and then is not seen in a moment.
            sleep(self.selection.interval).await;
            // Offsets, ACLs, partitions and topics may have been added meanwhile, though no known log has grown.
            let latest = self.catch_up(&progress, on_progress).await?;
            let watched = std::mem::replace(&mut progress, latest).partitions;
            // What an open transaction has written counts: it may yet be committed.
            let all = progress.partitions.keys().cloned().collect::<Vec<_>>();
            let ends = offsets(
                &self.source,
                &all,
                OffsetSpec::Latest,
                IsolationLevel::ReadUncommitted,
            )
            .await;
            let ends = ends.map_err(MirrorError::Source)?;
            let end_before = |it: &TopicPartition| watched.get(it).map_or(Some(0), |ends| ends.target);
            let behind = all.iter().find(|it| ends.get(*it).copied() != end_before(it));
            if let Some(partition) = behind {
                obstacle = format!(
                    "source partition {partition} is still being written to, has an open transaction or has \
                     no leader; stop its producers first"
                );
                continue;
            }
            let topics: BTreeSet<_> = all.into_iter().map(|partition| partition.topic).collect();
            let copies = copies_at(&self.target, &self.selection).await?;
            let left = copies.iter().filter(|name| !topics.contains(*name));
            let orphans = left.map(|name| Notice::new(NoticeKind::Missed, name, ORPHAN.to_owned()));
            let notices: BTreeSet<_> = orphans.chain(progress.notices).collect();
            open(&self.target, &topics.into_iter().collect::<Vec<_>>()).await?;
            progress.notices = notices.into_iter().collect();
            return Ok(progress);
        }
        Err(MirrorError::Refused(format!("nothing was promoted: {obstacle}")))
    }

    /// ListGroups leaves out the groups of an offsets partition without a leader, and reports no error.
    async fn check_coordinators(&self) -> Result<(), MirrorError> {
        if self.selection.groups.is_none() {
            return Ok(());
        }
        let metadata = self.source.refresh_all().await.map_err(MirrorError::Source)?;
        let mut partitions = metadata
            .topic(CONSUMER_OFFSETS)
            .into_iter()
            .flat_map(|it| &it.partitions);
        match partitions.find(|it| it.leader.is_none()) {
            Some(partition) => Err(MirrorError::Refused(format!(
                "nothing was promoted: {CONSUMER_OFFSETS}-{} has no leader on the source, so its groups \
                 cannot be mirrored; start its brokers",
                partition.index
            ))),
            None => Ok(()),
        }
    }

    /// Copies what the source has now. The result includes what `earlier` runs copied and missed.
    async fn catch_up(
        &self,
        earlier: &Progress,
        on_progress: &mut (dyn FnMut(&Progress) + Send),
    ) -> Result<Progress, MirrorError> {
        self.check_coordinators().await?;
        let run = Run::new(self, Until::CaughtUp, Purpose::Promote);
        let mut progress = run.finish(on_progress).await?;
        if let Some(stopped) = progress.notices.iter().find(|it| it.kind == NoticeKind::Stopped) {
            return Err(MirrorError::Refused(format!("nothing was promoted: {stopped}")));
        }
        progress.records += earlier.records;
        progress.bytes += earlier.bytes;
        let missed = earlier.notices.iter().filter(|it| it.kind == NoticeKind::Missed);
        progress.notices.extend(missed.cloned());
        Ok(progress)
    }
}

/// Opens the chosen copies to producers as they are, for when the source is lost; their names.
pub async fn promote_without_source(
    target: &Client,
    selection: &Selection,
) -> Result<Vec<Arc<str>>, MirrorError> {
    let copies = copies_at(target, selection).await?;
    open(target, &copies).await?;
    Ok(copies)
}

/// The chosen topics that are copies.
async fn copies_at(target: &Client, selection: &Selection) -> Result<Vec<Arc<str>>, MirrorError> {
    let metadata = target.refresh_all().await.map_err(MirrorError::Target)?;
    let is_chosen = |topic: &&Arc<Topic>| !topic.is_internal && selection.has_topic(&topic.name);
    let chosen: Vec<_> = metadata.topics().filter(is_chosen).cloned().collect();
    let mut copies = Vec::new();
    for (name, entries) in settings_of(target, &chosen).await.map_err(MirrorError::Target)? {
        let entries = entries
            .map_err(|error| MirrorError::Refused(format!("nothing was promoted: {name}: {error}")))?;
        if settings::value(&entries, MIRROR_SOURCE).is_some_and(|origin| !origin.is_empty()) {
            copies.push(name.into());
        }
    }
    Ok(copies)
}

async fn open(target: &Client, topics: &[Arc<str>]) -> Result<(), MirrorError> {
    let metadata = target.metadata();
    let mut all = Vec::new();
    for topic in topics.iter().filter_map(|name| metadata.topic(name)) {
        all.extend(
            topic
                .partitions
                .iter()
                .map(|it| TopicPartition::new(topic.name.clone(), it.index)),
        );
    }
    let ends = offsets(target, &all, OffsetSpec::Latest, IsolationLevel::ReadUncommitted).await;
    let ends = ends.map_err(MirrorError::Target)?.into_iter();
    let written: BTreeSet<_> = ends.filter(|(_, end)| *end > 0).map(|(it, _)| it.topic).collect();
    for topic in topics {
        // Without a trace, the next mirror would take an empty topic for one that was made for it.
        let change = match written.contains(topic) {
            true => ConfigChange::Delete,
            false => ConfigChange::Set(String::new()),
        };
        let change = [(MIRROR_SOURCE.to_owned(), change)];
        alter(target, topic, &change).await?.map_err(|error| {
            MirrorError::Refused(format!(
                "{topic} and the topics after it were not promoted: {error}; run the promotion again"
            ))
        })?;
    }
    // A producer that starts now must not be refused. Brokers learn in order, so the last topic tells.
    if let Some(last) = topics.last() {
        for broker in target.metadata().brokers.keys() {
            let _ = timeout(SPREADING, until_known(target, *broker, last)).await;
        }
    }
    Ok(())
}

async fn until_known(target: &Client, broker: i32, topic: &str) {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: TOPIC,
            resource_name: topic.into(),
            configuration_keys: Some(vec![MIRROR_SOURCE.into()]),
        }],
        ..DescribeConfigsRequest::default()
    };
    while let Ok(response) = target
        .ask_broker(broker, Job::Seam as u8, &request, i16::MAX)
        .await
    {
        let mut entries = response.results.iter().flat_map(|result| &result.configs);
        if entries.all(|entry| entry.value.as_deref().is_none_or(str::is_empty)) {
            return;
        }
        sleep(PAUSE / 5).await;
    }
}
