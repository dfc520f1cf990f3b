//! Topics on the target. Where records are copied the mirror has made them, and they are only compared with the report.

use std::collections::{BTreeMap, BTreeSet};

use client::{
    ClientError, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, CreateMode, NewTopic, Partition,
};
use model::config::topic_key;
use model::counted;

use crate::making::{Done, Import, Kind, Outcome};
use crate::report::{Setting, Topic};
use crate::settings::{MIN_INSYNC_REPLICAS, is_same, own};

/// How many topics one request names.
const TOPICS_AT_ONCE: usize = 50;

impl Import<'_> {
    pub(crate) fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.report.topics.iter().filter(|topic| topic.verdict.taken)
    }

    /// `had` are the target's topics before this run.
    pub(crate) async fn make_topics(&self, had: &[String]) -> Result<Vec<Done>, ClientError> {
        let had: BTreeSet<&String> = had.iter().collect();
        let metadata = self.target.refresh_all().await?;
        let (mut done, wanted) = (Vec::new(), self.topics().collect::<Vec<_>>());
        for some in wanted.chunks(TOPICS_AT_ONCE) {
            let (there, missing): (Vec<&Topic>, Vec<&Topic>) =
                some.iter().partition(|it| metadata.topic(&it.name).is_some());
            done.extend(self.create(&missing, metadata.brokers.len()).await?);
            let resources: Vec<_> = there
                .iter()
                .map(|it| ConfigResource::Topic(it.name.clone()))
                .collect();
            let described = self
                .target
                .describe_configs(&resources, ConfigDetail::Values)
                .await?;
            let described: BTreeMap<_, _> = described.into_iter().collect();
            for topic in there {
                let partitions = metadata.topic(&topic.name).map_or(&[][..], |it| &it.partitions);
                let outcome = match described.get(&topic.name) {
                    Some(Ok(settings)) => match difference(topic, partitions, settings) {
                        Some(difference) => Outcome::Conflict(difference),
                        None if had.contains(&topic.name) => Outcome::There,
                        None => Outcome::Made,
                    },
                    Some(Err(error)) => Outcome::Refused(error.to_string()),
                    None => {
                        Outcome::Refused("the target did not return the topic's configuration".to_owned())
                    }
                };
                done.push(Kind::Topic.done(&topic.name, outcome));
            }
        }
        Ok(done)
    }

    async fn create(&self, topics: &[&Topic], brokers: usize) -> Result<Vec<Done>, ClientError> {
        if self.source.is_some() || topics.is_empty() {
            let why =
                "not mirrored: the source brokers do not list it for this user, or the target rejected it";
            let refused = |it: &&Topic| Kind::Topic.done(&it.name, Outcome::Refused(why.to_owned()));
            return Ok(topics.iter().map(refused).collect());
        }
        let new = |topic: &&Topic| {
            let replicas = topic.replication_factor().min(brokers).max(1);
            NewTopic {
                name: topic.name.clone(),
                partitions: i32::try_from(topic.partitions.len()).ok(),
                replication_factor: i16::try_from(replicas).ok(),
                configs: fitted(topic, replicas),
                ..NewTopic::default()
            }
        };
        let new: Vec<NewTopic> = topics.iter().map(new).collect();
        let created = self.target.create_topics(&new, CreateMode::Create).await?;
        let done = created.into_iter().map(|(name, created)| match created {
            Ok(_) => Kind::Topic.done(name, Outcome::Made),
            Err(error) => Kind::Topic.done(name, Outcome::Refused(error.to_string())),
        });
        Ok(done.collect())
    }
}

/// The settings of a topic with so many replicas: no more can be in sync.
fn fitted(topic: &Topic, replicas: usize) -> Vec<(String, String)> {
    let fit = |(name, value): (String, String)| match value.trim().parse::<usize>() {
        Ok(least) if name == MIN_INSYNC_REPLICAS => (name, least.min(replicas).to_string()),
        _ => (name, value),
    };
    topic
        .settings
        .iter()
        .filter_map(Setting::taken)
        .map(fit)
        .collect()
}

fn difference(topic: &Topic, partitions: &[Partition], settings: &[ConfigEntry]) -> Option<String> {
    let mut differences = Vec::new();
    if partitions.len() != topic.partitions.len() {
        let has = counted(partitions.len(), "partition");
        differences.push(format!("{has}, not {}", topic.partitions.len()));
    }
    let replicas = partitions.iter().map(|it| it.replicas.len()).min().unwrap_or(1);
    for (name, value) in fitted(topic, replicas) {
        match own(settings, &name, ConfigSource::Topic) {
            Some(had) if is_same(topic_key(&name), had, &value) => {}
            // The mirror raises it for batches that were written under an earlier limit.
            Some(had) if name == "max.message.bytes" && had.parse::<i64>().ok() > value.parse().ok() => {}
            Some(had) => differences.push(format!("{name}={had}, not {value}")),
            None => differences.push(format!("no {name}={value}")),
        }
    }
    (!differences.is_empty()).then(|| format!("the target has {}", differences.join("; ")))
}
