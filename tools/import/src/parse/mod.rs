//! From znodes to the report. What cannot be understood becomes a fault, whose words never repeat the data.

mod access;
mod cluster;

use std::collections::BTreeMap;
use std::str::FromStr;

use serde_json::Value;

use crate::place::{Place, place};
use crate::report::{BrokerSetting, ConsumerOffset, Fault, Report, Topic};
use crate::verdict::{self, Verdict};
use crate::znodes::Znodes;

/// In place of a name: all that have nothing of their own.
const DEFAULT: &str = "<default>";

/// What is wrong with a znode.
type Parsed<T> = Result<T, String>;

impl Report {
    /// What these znodes say.
    pub fn of(znodes: &Znodes) -> Report {
        let mut reading = Reading {
            report: Report::default(),
            topics: BTreeMap::new(),
            znodes,
        };
        reading.report.faults.clone_from(&znodes.unreadable);
        // Topics first, and what marks them: other znodes speak of them.
        for round in 0..3 {
            for (path, data) in &znodes.data {
                let place = place(path);
                let turn = match place {
                    Place::Topic(_) => 0,
                    Place::Deletion(_) => 1,
                    _ => 2,
                };
                if turn == round
                    && let Err(why) = reading.take(path, place, data)
                {
                    let path = path.clone();
                    reading.report.faults.push(Fault { path, why });
                }
            }
        }
        let mut report = reading.report;
        report.topics = reading.topics.into_values().collect();
        report.brokers.sort_by_key(|broker| broker.id);
        report.broker_settings.sort_by_key(|setting| setting.broker);
        report.acls.sort();
        report.acls.dedup();
        report.unknown.sort();
        report.faults.sort();
        report
    }
}

struct Reading<'a> {
    report: Report,
    topics: BTreeMap<&'a str, Topic>,
    znodes: &'a Znodes,
}

impl<'a> Reading<'a> {
    fn take(&mut self, path: &str, place: Place<'a>, data: &[u8]) -> Parsed<()> {
        let report = &mut self.report;
        match place {
            Place::Folder | Place::Passing => {}
            // It may deny somebody something.
            Place::Unknown if path.starts_with("/kafka-acl/") || path.starts_with("/kafka-acl-extended/") => {
                return Err("unknown ACL type".to_owned());
            }
            Place::Unknown => report.unknown.push(path.to_owned()),
            Place::ClusterId => report.cluster_id = Some(text(&json(data)?, "id")?.to_owned()),
            Place::Controller => {
                let json = json(data)?;
                report.controller = Some(id(&json["brokerid"])?);
                report.migrated_to_kraft |= json["kraftControllerEpoch"].as_i64() >= Some(0);
            }
            Place::ControllerEpoch => report.controller_epoch = Some(number(data)?),
            // Kafka's tool that secures znodes leaves it so (KAFKA-19480).
            Place::Migration if data.is_empty() => {}
            Place::Migration => {
                report.migrated_to_kraft |= json(data)?["kraft_metadata_offset"].as_i64() >= Some(0)
            }
            Place::Broker(id) => report.brokers.push(cluster::broker(id, &json(data)?)?),
            Place::Topic(name) => {
                self.topics.insert(name, cluster::topic(name, &json(data)?)?);
            }
            Place::State(name, _) | Place::Deletion(name) | Place::TopicSettings(name) => {
                match self.topics.get_mut(name) {
                    Some(topic) => cluster::add_to(topic, place, data)?,
                    // The topic's own znode is among the faults.
                    None if self.znodes.has(&format!("/brokers/topics/{name}")) => {}
                    None => report.unknown.push(path.to_owned()),
                }
            }
            Place::Reassignments if data.is_empty() => {}
            Place::Reassignments => {
                for moved in list(&json(data)?["partitions"], "partitions")? {
                    if let Some(topic) = self.topics.get_mut(text(moved, "topic")?) {
                        topic.being_reassigned = true;
                    }
                }
            }
            Place::BrokerSettings(name) => {
                let broker = (name != DEFAULT).then(|| number(name.as_bytes())).transpose()?;
                for (name, value) in settings(data)? {
                    let setting = verdict::of_broker_setting(broker, &name, &value);
                    report.broker_settings.push(BrokerSetting { broker, setting });
                }
            }
            Place::Entity(parts) => access::add_entity(report, parts.iter().flatten().copied(), data)?,
            // On the way to a name with a slash.
            Place::Acls(..) if data.is_empty() => {}
            Place::Acls(pattern, kind, name) => {
                report
                    .acls
                    .extend(access::acls(pattern, kind, name, &json(data)?)?)
            }
            Place::Token(id) => report.delegation_tokens.push(access::token(id, &json(data)?)?),
            Place::Offset(group, topic, index) => {
                self.add_offset(group, topic, number(index.as_bytes())?, number(data)?)
            }
        }
        Ok(())
    }

    fn add_offset(&mut self, group: &str, topic: &str, partition: i32, offset: i64) {
        let taken = self.topics.get(topic).filter(|it| it.verdict.taken);
        let verdict = match taken.is_some_and(|it| it.partitions.iter().any(|it| it.index == partition)) {
            true if offset >= 0 => Verdict::TAKEN,
            true => Verdict::left("negative offset"),
            false => Verdict::left("its partition is not imported"),
        };
        self.report.consumer_offsets.push(ConsumerOffset {
            group: group.to_owned(),
            topic: topic.to_owned(),
            partition,
            offset,
            verdict,
        });
    }
}

fn json(data: &[u8]) -> Parsed<Value> {
    serde_json::from_slice(data).map_err(|error| format!("invalid JSON: {error}"))
}

fn text<'a>(object: &'a Value, member: &str) -> Parsed<&'a str> {
    object[member]
        .as_str()
        .ok_or_else(|| format!("missing string `{member}`"))
}

fn list<'a>(value: &'a Value, what: &str) -> Parsed<&'a Vec<Value>> {
    value.as_array().ok_or_else(|| format!("missing list of {what}"))
}

fn id(value: &Value) -> Parsed<i32> {
    let id = value.as_i64().and_then(|id| i32::try_from(id).ok());
    id.ok_or_else(|| "invalid broker id".to_owned())
}

fn number<T: FromStr>(digits: &[u8]) -> Parsed<T> {
    let number = str::from_utf8(digits).ok().and_then(|it| it.trim().parse().ok());
    number.ok_or_else(|| "expected a number".to_owned())
}

/// What a znode under `/config` sets. One that is only there for its children is empty.
fn settings(data: &[u8]) -> Parsed<BTreeMap<String, String>> {
    if data.is_empty() {
        return Ok(BTreeMap::new());
    }
    let json = json(data)?;
    let config = json["config"].as_object().ok_or("missing `config` object")?;
    let texts = config.iter().map(|(name, value)| match value {
        Value::String(text) => Ok((name.clone(), text.clone())),
        _ => Err(format!("`{name}` is not a string")),
    });
    texts.collect()
}
