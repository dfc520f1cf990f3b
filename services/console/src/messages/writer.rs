//! What producing and copying share: whether a topic can be written, the account of what was, and command lines.

use std::time::Duration;

use axum::http::HeaderMap;
use axum::http::header::{HOST, ORIGIN};
use client::{Client, ClientError, Producer, ProducerConfig, ProducerRecord, WhenMissing};
use model::acl::Operation;
use serde_json::Value;
use web::{Refusal, User};

use super::http::check_topic;
use super::types::{Account, Origin, Tally, Unwritten};

/// A record to write, and what it is called in the account: by partition and offset, or by an index alone.
pub(super) type Outgoing = (Option<i32>, i64, ProducerRecord);

/// How many partitions a topic has that this client may write to. None is made by asking.
pub(super) async fn writable(client: &Client, topic: &str) -> Result<usize, Refusal> {
    check_topic(topic)?;
    let known = client.topic(topic, WhenMissing::Fail).await?;
    if known.is_internal {
        return Err(Refusal::forbidden(format!(
            "cannot produce to internal topic `{topic}`"
        )));
    }
    let rights = client.topic_operations(&[topic.to_owned()]).await?;
    let lacks = |it: &Vec<Operation>| !it.is_empty() && !it.contains(&Operation::Write);
    if rights.iter().any(|(_, it)| it.as_ref().is_ok_and(lacks)) {
        return Err(Refusal::forbidden(format!(
            "producing requires Write on topic `{topic}`"
        )));
    }
    Ok(known.partitions.len())
}

pub(super) fn count(tallies: &mut Vec<Tally>, topic: &str) {
    match tallies.iter_mut().find(|it| it.topic == topic) {
        Some(tally) => tally.records += 1,
        None => tallies.push(Tally {
            topic: topic.to_owned(),
            records: 1,
        }),
    }
}

pub(super) fn size(record: &ProducerRecord) -> usize {
    let parts = [&record.key, &record.value]
        .into_iter()
        .chain(record.headers.iter().map(|it| &it.value));
    parts.flatten().map(|it| it.len()).sum::<usize>()
        + record.headers.iter().map(|it| it.key.len()).sum::<usize>()
}

pub(super) struct Writer {
    producer: Producer,
    pub(super) account: Account,
}

impl Writer {
    pub(super) fn new(client: Client) -> Writer {
        let config = ProducerConfig {
            // The topic says what is too large.
            max_request_size: 32 << 20,
            delivery_timeout: Duration::from_secs(45),
            max_block: Duration::from_secs(45),
            ..ProducerConfig::default()
        };
        Writer {
            producer: Producer::new(client, config),
            account: Account::default(),
        }
    }

    /// Writes, and waits until it is known of each record what became of it. After a failure nothing more is begun.
    pub(super) async fn write(&mut self, records: Vec<Outgoing>) {
        let mut sent = Vec::new();
        for (partition, offset, record) in records {
            if self.account.failure.is_some() {
                self.leave(partition, offset, "skipped after an earlier failure");
                continue;
            }
            match self.producer.send(record).await {
                Ok(it) => sent.push((partition, offset, it)),
                Err(error) => self.leave(partition, offset, &error.to_string()),
            }
        }
        for (partition, offset, sent) in sent {
            match sent.await {
                Ok(delivery) => {
                    let (topic, partition) =
                        (delivery.partition.topic.to_string(), delivery.partition.partition);
                    count(&mut self.account.written, &topic);
                    self.account.last = Some(Origin {
                        topic,
                        partition: Some(partition),
                        offset: delivery.offset,
                    });
                }
                Err(error) => {
                    let is_refused =
                        error.code().is_some() || matches!(error, ClientError::RecordTooLarge { .. });
                    let (reason, unsure) = (error.to_string(), error.is_retriable() || !is_refused);
                    self.note(Unwritten {
                        partition,
                        offset,
                        reason,
                        unsure,
                    });
                }
            }
        }
    }

    /// Accounts for a record that was not sent, as a failure.
    pub(super) fn leave(&mut self, partition: Option<i32>, offset: i64, reason: &str) {
        self.note(Unwritten {
            partition,
            offset,
            reason: reason.to_owned(),
            unsure: false,
        });
    }

    fn note(&mut self, unwritten: Unwritten) {
        self.account
            .failure
            .get_or_insert_with(|| unwritten.reason.clone());
        self.account.unwritten.push(unwritten);
    }

    /// Brokers do not log what is produced, so it is said here who wrote how much.
    pub(super) fn finish(self, user: &User, what: &str) -> Account {
        for Tally { topic, records } in &self.account.written {
            tracing::info!(user = user.name(), topic, records, "{what} from the console");
        }
        self.account
    }
}

/// One word for a shell.
pub(super) fn quoted(text: &str) -> String {
    if text.contains(char::is_control) {
        return views::quoted(text);
    }
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// JSON without the control characters that it allows as they are: pasted, they would steer the terminal.
pub(super) fn printable(json: &Value) -> String {
    let mut text = String::new();
    for letter in json.to_string().chars() {
        match letter.is_control() {
            true => text += &format!("\\u{:04x}", u32::from(letter)),
            false => text.push(letter),
        }
    }
    text
}

/// Leaves out the fields that say nothing.
fn shorten(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(shorten),
        Value::Object(fields) => fields.retain(|name, field| {
            shorten(field);
            let is_empty = field == "" && !matches!(name.as_str(), "name" | "cursor" | "places");
            let is_usual = (name.ends_with("format") && field == "auto") || (name == "skip" && field == 0);
            !(field.is_null() || field == false || is_empty || is_usual)
        }),
        _ => {}
    }
}

/// A request to this console as a command line, for what the tools have no words for.
pub(super) fn curl(headers: &HeaderMap, user: &User, path: &str, mut body: Value) -> String {
    shorten(&mut body);
    let header = |name| headers.get(name).and_then(|it| it.to_str().ok());
    let site = header(ORIGIN).map_or_else(
        || format!("http://{}", header(HOST).unwrap_or("localhost")),
        str::to_owned,
    );
    let signed = curl_login(user);
    format!(
        "curl -N{signed} {} --json {}",
        quoted(&(site + path)),
        quoted(&printable(&body))
    )
}

/// The flag with which curl asks for the user's password.
pub(crate) fn curl_login(user: &User) -> String {
    match user.name() {
        "ANONYMOUS" => String::new(),
        name => format!(" -u {}", quoted(name)),
    }
}
