//! Partitions named on the command line, such as `orders` or `orders:0,2`.

use std::str::FromStr;

use client::Client;
use model::TopicPartition;
use views::partitions::{Described, described};

/// Partitions of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Chosen(pub(crate) Vec<TopicPartition>);

impl FromStr for Chosen {
    type Err = String;

    fn from_str(text: &str) -> Result<Chosen, String> {
        let expected = || "expected TOPIC:PARTITION, such as orders:0 or orders:0,2".to_owned();
        let (topic, partitions) = text.rsplit_once(':').ok_or_else(expected)?;
        let partition = |index: &str| {
            let index = index.trim().parse().ok().filter(|index: &i32| *index >= 0);
            index
                .map(|index| TopicPartition::new(topic, index))
                .ok_or_else(expected)
        };
        partitions
            .split(',')
            .map(partition)
            .collect::<Result<_, _>>()
            .map(Chosen)
    }
}

/// A whole topic, or some of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selected {
    topic: String,
    only: Option<Chosen>,
}

impl FromStr for Selected {
    type Err = String;

    fn from_str(text: &str) -> Result<Selected, String> {
        let (topic, only) = match text.rsplit_once(':') {
            Some((topic, _)) => (topic, Some(text.parse::<Chosen>()?)),
            None => (text, None),
        };
        let topic = topic.to_owned();
        Ok(Selected { topic, only })
    }
}

/// Describes the named partitions, which must exist, or all partitions if none is named.
pub async fn selected(client: &Client, named: &[Selected]) -> anyhow::Result<Described> {
    if named.is_empty() {
        let topics = client.list_topics().await?;
        return Ok(described(client, topics.iter().map(String::as_str)).await?);
    }
    let mut found = described(client, named.iter().map(|it| it.topic.as_str())).await?;
    for Selected { topic, only } in named {
        anyhow::ensure!(
            found.contains_key(&TopicPartition::new(topic.as_str(), 0)),
            "topic {topic} does not exist; list topics with `gracchus topic list`"
        );
        for partition in only.iter().flat_map(|chosen| &chosen.0) {
            anyhow::ensure!(
                found.contains_key(partition),
                "partition {partition} does not exist"
            );
        }
    }
    found.retain(|partition, _| {
        let mut of_topic = named.iter().filter(|it| *it.topic == *partition.topic);
        of_topic.any(|it| it.only.as_ref().is_none_or(|only| only.0.contains(partition)))
    });
    Ok(found)
}
