//! Brokers and topics, in every version of their znodes since Apache Kafka 0.8.1.

use serde_json::Value;

use super::{Parsed, id, json, list, number, settings, text};
use crate::place::Place;
use crate::report::{Broker, Listener, Partition, Topic};
use crate::verdict::{self, Verdict};

pub(super) fn broker(id: &str, json: &Value) -> Parsed<Broker> {
    let listener = |endpoint: &str| {
        let (name, address) = endpoint.split_once("://").ok_or("an endpoint has no listener")?;
        let protocol = json["listener_security_protocol_map"][name].as_str();
        Ok(Listener {
            name: name.to_owned(),
            protocol: protocol.unwrap_or(name).to_owned(),
            address: address.to_owned(),
        })
    };
    let listeners: Parsed<_> = match json["endpoints"].as_array() {
        Some(endpoints) => endpoints
            .iter()
            .map(|it| listener(it.as_str().unwrap_or_default()))
            .collect(),
        None => listener(&format!("PLAINTEXT://{}:{}", text(json, "host")?, json["port"])).map(|it| vec![it]),
    };
    Ok(Broker {
        id: number(id.as_bytes())?,
        rack: json["rack"].as_str().map(str::to_owned),
        listeners: listeners?,
    })
}

fn ids(value: &Value) -> Parsed<Vec<i32>> {
    match value {
        Value::Null => Ok(Vec::new()),
        _ => list(value, "brokers")?.iter().map(id).collect(),
    }
}

pub(super) fn topic(name: &str, json: &Value) -> Parsed<Topic> {
    let mut partitions = Vec::new();
    for (index, replicas) in json["partitions"]
        .as_object()
        .ok_or("missing `partitions` object")?
    {
        partitions.push(Partition {
            index: number(index.as_bytes())?,
            replicas: ids(replicas)?,
            adding: ids(&json["adding_replicas"][index])?,
            removing: ids(&json["removing_replicas"][index])?,
            ..Partition::default()
        });
    }
    partitions.sort_by_key(|partition| partition.index);
    if partitions.is_empty() || partitions.iter().zip(0..).any(|(it, index)| it.index != index) {
        return Err("partitions are not numbered consecutively from 0".to_owned());
    }
    Ok(Topic {
        name: name.to_owned(),
        id: json["topic_id"].as_str().map(str::to_owned),
        marked_for_deletion: false,
        being_reassigned: partitions
            .iter()
            .any(|it| !it.adding.is_empty() || !it.removing.is_empty()),
        partitions,
        settings: Vec::new(),
        verdict: verdict::of_topic(name),
    })
}

/// Adds what another znode says of a topic.
pub(super) fn add_to(topic: &mut Topic, place: Place<'_>, data: &[u8]) -> Parsed<()> {
    match place {
        Place::Deletion(_) => {
            topic.marked_for_deletion = true;
            topic.verdict = Verdict::left("marked for deletion");
        }
        Place::State(_, index) => {
            let (json, index): (_, usize) = (json(data)?, number(index.as_bytes())?);
            let partition = topic
                .partitions
                .get_mut(index)
                .ok_or("the topic has no such partition")?;
            partition.leader = Some(id(&json["leader"])?).filter(|leader| *leader >= 0);
            partition.isr = ids(&json["isr"])?;
        }
        _ => {
            for (name, value) in settings(data)? {
                let mut setting = verdict::of_topic_setting(&name, &value);
                if !topic.verdict.taken {
                    setting.verdict = Verdict::left("its topic is not imported");
                }
                topic.settings.push(setting);
            }
        }
    }
    Ok(())
}
