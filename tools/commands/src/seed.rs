//! `gracchus dev --seed`: topics with settings and sample records, there as soon as the broker is.

use std::collections::BTreeMap;
use std::path::Path;

use client::{Client, ClientConfig, CreateMode, NewTopic, Producer, ProducerConfig};
use gracchus_terminal::failure::Usage;
use model::{ErrorCode, counted};
use serde_json::{Map, Value};

use super::files::sample_bytes_max;
use super::record_input::{LineFormat, not_an_object};

/// What a file says.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Seed {
    topics: Vec<NewTopic>,
    /// Records as they stand in the file, by topic.
    records: BTreeMap<String, Vec<(u64, String)>>,
}

/// What is done about a topic of the file that is there already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Existing {
    /// It is from an earlier start, and so are its records.
    Keep,
    /// There was no earlier start: it would lack its settings and records.
    Refuse,
}

impl Seed {
    /// Reads a file of JSON lines; a mistake in it is told before anything starts.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Seed> {
        let text = text::read(path, sample_bytes_max(path))?;
        let seed = Seed::parse(&text).map_err(|mistake| Usage(format!("{}: {mistake}", path.display())))?;
        Ok(seed)
    }

    fn parse(text: &str) -> Result<Seed, String> {
        let mut seed = Seed::default();
        for (number, line) in (1..).zip(text.lines()) {
            if line.trim().is_empty() {
                continue;
            }
            let wrong = |mistake: String| format!("line {number}: {mistake}");
            let fields: Map<String, Value> =
                serde_json::from_str(line).map_err(|error| wrong(not_an_object(line.as_bytes(), &error)))?;
            let topic = fields.get("topic").and_then(Value::as_str);
            let topic = topic.ok_or_else(|| wrong("missing field `topic`".to_owned()))?;
            if fields.contains_key("value") {
                let read = format_of(topic).read(line.as_bytes(), number).map_err(wrong)?;
                if read.exported.iter().any(|it| it.schema_id.is_some()) {
                    return Err(wrong(
                        "a seed cannot encode with a schema; use `gracchus produce -i json`".to_owned(),
                    ));
                }
                let records = seed.records.entry(topic.to_owned()).or_default();
                records.push((number, line.to_owned()));
            } else {
                seed.topics.push(new_topic(topic, &fields).map_err(wrong)?);
            }
        }
        for topic in seed.records.keys() {
            if !seed.topics.iter().any(|known| known.name == *topic) {
                seed.topics.push(NewTopic {
                    name: topic.clone(),
                    ..NewTopic::default()
                });
            }
        }
        Ok(seed)
    }

    /// Does what the file says; a line that tells what that was.
    pub(crate) async fn sow(self, server: &str, existing: Existing) -> anyhow::Result<String> {
        let mut config = ClientConfig {
            client_id: "gracchus-seed".to_owned(),
            ..ClientConfig::default()
        };
        config.set("bootstrap.servers", server)?;
        let client = Client::new(config)?;
        let (mut made, mut records, mut kept) = (0, 0, 0);
        let producer = Producer::new(client.clone(), ProducerConfig::default());
        for topic in &self.topics {
            let outcomes = client
                .create_topics(std::slice::from_ref(topic), CreateMode::Create)
                .await?;
            match outcomes.into_iter().next() {
                Some((_, Err(error))) if error.code == ErrorCode::TopicAlreadyExists => {
                    anyhow::ensure!(
                        existing == Existing::Keep,
                        "topic {} already exists; define it only once, and make clients wait for the \
                         `serving` line",
                        topic.name
                    );
                    kept += 1;
                    continue;
                }
                Some((name, Err(error))) => return Err(anyhow::Error::from(error).context(name)),
                _ => made += 1,
            }
            let format = format_of(&topic.name);
            let mut sent = Vec::new();
            for (number, line) in self.records.get(&topic.name).into_iter().flatten() {
                let line = format.read(line.as_bytes(), *number).map_err(Usage)?;
                sent.push(producer.send(line.record).await?);
            }
            records += sent.len();
            producer.flush().await;
            for delivery in sent {
                delivery.await?;
            }
        }
        let kept = match kept {
            0 => String::new(),
            1 => "; 1 topic already existed".to_owned(),
            kept => format!("; {kept} topics already existed"),
        };
        let (made, records) = (counted(made, "topic"), counted(records, "record"));
        Ok(format!("\ncreated {made} with {records}{kept}\n"))
    }
}

fn format_of(topic: &str) -> LineFormat {
    LineFormat {
        topic: topic.to_owned(),
        is_json: true,
        ..LineFormat::default()
    }
}

fn new_topic(name: &str, fields: &Map<String, Value>) -> Result<NewTopic, String> {
    let known = ["topic", "partitions", "configs"];
    if let Some(stranger) = fields.keys().find(|field| !known.contains(&field.as_str())) {
        return Err(format!(
            "unknown field `{stranger}`; a topic has the fields topic, partitions and configs, and a record \
             needs a `value`"
        ));
    }
    let partitions = match fields.get("partitions") {
        None => None,
        Some(count) => {
            let count = count.as_i64().and_then(|count| i32::try_from(count).ok());
            Some(
                count
                    .filter(|count| *count > 0)
                    .ok_or("`partitions` must be a positive integer")?,
            )
        }
    };
    let configs = match fields.get("configs") {
        None => Vec::new(),
        Some(Value::Object(configs)) => configs
            .iter()
            .map(|(key, value)| match value {
                Value::String(text) => (key.clone(), text.clone()),
                other => (key.clone(), other.to_string()),
            })
            .collect(),
        Some(_) => return Err("`configs` must be a JSON object".to_owned()),
    };
    Ok(NewTopic {
        name: name.to_owned(),
        partitions,
        configs,
        ..NewTopic::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_topics_and_records() {
        let text = "{\"topic\": \"a\", \"partitions\": 3, \"configs\": {\"retention.ms\": 1000}}\n\n\
                    {\"topic\": \"b\", \"key\": \"k\", \"value\": \"v\"}\n";
        let seed = Seed::parse(text).unwrap();
        let topics: Vec<_> = seed
            .topics
            .iter()
            .map(|topic| (&*topic.name, topic.partitions))
            .collect();
        assert_eq!(topics, [("a", Some(3)), ("b", None)]);
        assert_eq!(
            seed.topics[0].configs,
            [("retention.ms".to_owned(), "1000".to_owned())]
        );
        assert_eq!(seed.records["b"][0].0, 3);
    }

    #[test]
    fn a_mistake_is_told_with_its_line() {
        for (text, words) in [
            ("{\"topic\": \"a\"}\nnothing", "line 2: not a JSON object"),
            ("{\"value\": \"v\"}", "line 1: missing field `topic`"),
            (
                "{\"topic\": \"a\", \"partitions\": 0}",
                "must be a positive integer",
            ),
            ("{\"topic\": \"a\", \"replicas\": 1}", "unknown field `replicas`"),
            ("{\"topic\": \"a\", \"value\": 1}", "must be a string"),
        ] {
            let error = Seed::parse(text).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }
}
