//! What `zkCli.sh` shows of a cluster, beside what Metadata says. The shapes are those of Apache Kafka 3.9.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::layout::{self, Metadata};
use harness::time::retry;
use serde_json::{Value, json};

use super::cluster::{Cluster, TIMEOUT};

/// What a znode has to show.
enum Wanted {
    Children(BTreeSet<String>),
    /// JSON with at least these fields.
    Fields(Value),
    /// The same, of a znode that goes with its session.
    Ephemeral(Value),
    Text(String),
}

/// Waits until the znodes say what one node says: they are written behind the commit. Yields what that is.
pub(super) fn agree(cluster: &Cluster, asked: i32) -> Result<Metadata> {
    retry(TIMEOUT, Duration::from_secs(2), || {
        let (controller, epoch) = cluster.nodes.active_controller(&cluster.nodes.address(asked))?;
        let metadata = layout::metadata(&cluster.nodes.address(asked), None)?;
        let mut wanted = vec![
            (
                "/controller".to_owned(),
                Wanted::Ephemeral(json!({ "brokerid": controller })),
            ),
            ("/controller_epoch".to_owned(), Wanted::Text(epoch.to_string())),
            (
                "/cluster/id".to_owned(),
                Wanted::Fields(json!({ "id": metadata.cluster_id })),
            ),
        ];
        wanted.extend(of_brokers(&metadata)?);
        wanted.extend(of_topics(&metadata));
        let mut commands: Vec<String> = wanted
            .iter()
            .map(|(path, it)| format!("{} ~{path}", it.verb()))
            .collect();
        commands.push("ls ~/brokers".to_owned());
        let mut answers = cluster.ask(&commands.iter().map(String::as_str).collect::<Vec<_>>())?;
        let top = children(&answers.pop().unwrap_or_default())?;
        ensure!(
            top.contains("ids") && top.contains("topics"),
            "/brokers has {top:?}"
        );
        for ((path, wanted), answer) in wanted.iter().zip(&answers) {
            wanted
                .check(answer)
                .with_context(|| format!("{path} shows {answer:.300}"))?;
        }
        Ok(metadata)
    })
}

fn of_brokers(metadata: &Metadata) -> Result<Vec<(String, Wanted)>> {
    let ids = metadata.brokers.keys().map(i32::to_string).collect();
    let mut wanted = vec![("/brokers/ids".to_owned(), Wanted::Children(ids))];
    for (id, address) in &metadata.brokers {
        let (host, port) = address.rsplit_once(':').context("an address has a port")?;
        let fields = json!({
            "host": host,
            "port": port.parse::<u16>()?,
            "endpoints": [format!("PLAINTEXT://{address}")],
            "listener_security_protocol_map": { "PLAINTEXT": "PLAINTEXT" },
        });
        wanted.push((format!("/brokers/ids/{id}"), Wanted::Ephemeral(fields)));
    }
    Ok(wanted)
}

fn of_topics(metadata: &Metadata) -> Vec<(String, Wanted)> {
    let names = metadata.topics.keys().cloned().collect();
    let mut wanted = vec![("/brokers/topics".to_owned(), Wanted::Children(names))];
    for (name, id) in &metadata.topics {
        let path = format!("/brokers/topics/{name}");
        let own = || metadata.partitions.iter().filter(|it| it.topic == *name);
        let replicas: Value = own()
            .map(|it| (it.index.to_string(), json!(it.replicas)))
            .collect();
        let indexes = own().map(|it| it.index.to_string()).collect();
        wanted.push((format!("{path}/partitions"), Wanted::Children(indexes)));
        for it in own() {
            let state = json!({ "leader": it.leader, "leader_epoch": it.leader_epoch, "isr": it.in_sync });
            wanted.push((
                format!("{path}/partitions/{}/state", it.index),
                Wanted::Fields(state),
            ));
        }
        let fields = json!({ "partitions": replicas, "topic_id": base64(id) });
        wanted.push((path, Wanted::Fields(fields)));
    }
    wanted
}

impl Wanted {
    fn verb(&self) -> &'static str {
        match self {
            Wanted::Children(_) => "ls",
            Wanted::Fields(_) | Wanted::Text(_) => "get",
            Wanted::Ephemeral(_) => "get -s",
        }
    }

    fn check(&self, answer: &str) -> Result<()> {
        match self {
            Wanted::Children(names) => {
                let shown = children(answer)?;
                let odd: Vec<_> = shown.symmetric_difference(names).collect();
                ensure!(odd.is_empty(), "Metadata differs in {odd:?}");
            }
            Wanted::Text(text) => ensure!(answer == text, "the nodes say {text}"),
            Wanted::Fields(fields) | Wanted::Ephemeral(fields) => {
                let shown: Value = serde_json::from_str(answer.lines().next().unwrap_or_default())?;
                for (name, value) in fields.as_object().into_iter().flatten() {
                    ensure!(shown[name] == *value, "the nodes have {name} {value}");
                }
                ensure!(!shown["version"].is_null(), "it has no version");
                ensure!(!answer.contains("ephemeralOwner = 0x0\n"), "it is not ephemeral");
            }
        }
        Ok(())
    }
}

/// The names of an answer to `ls`.
pub(super) fn children(answer: &str) -> Result<BTreeSet<String>> {
    let list = answer.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let names = list.with_context(|| format!("no list: {answer}"))?.split(", ");
    Ok(names.filter(|name| !name.is_empty()).map(str::to_owned).collect())
}

/// Every znode from a path down, with its content and versions: the same as long as nobody writes there.
pub(super) fn all_below(cluster: &Cluster, path: &str) -> Result<Vec<String>> {
    let listed = cluster.ask_one(&format!("ls -R {path}"))?;
    let commands: Vec<String> = listed.lines().map(|path| format!("get -s {path}")).collect();
    let answers = cluster.ask(&commands.iter().map(String::as_str).collect::<Vec<_>>())?;
    let each = listed.lines().zip(answers);
    Ok(each.map(|(path, answer)| format!("{path}: {answer}")).collect())
}

/// An id as Kafka writes it.
fn base64(id: &[u8; 16]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let id = u128::from_be_bytes(*id);
    let digit = |place: u32| char::from(DIGITS[(id << (6 * place) >> 122) as usize]);
    (0..22).map(digit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_znode_that_says_something_else_is_seen() {
        let state = Wanted::Ephemeral(json!({ "leader": 1 }));
        let check = |json: &str, owner: &str| {
            state.check(&format!("{json}\nephemeralOwner = {owner}\ndataLength = 9"))
        };
        assert!(check(r#"{"version":1,"leader":1}"#, "0x1f").is_ok());
        assert!(check(r#"{"version":1,"leader":2}"#, "0x1f").is_err());
        assert!(check(r#"{"version":1,"leader":1}"#, "0x0").is_err());
        let ids = Wanted::Children(["1".to_owned(), "2".to_owned()].into());
        assert!(ids.check("[1, 2]").is_ok());
        assert!(ids.check("[1, 2, 3]").is_err() && ids.check("Node does not exist: /brokers/ids").is_err());
        assert_eq!(base64(&1_u128.to_be_bytes()), "AAAAAAAAAAAAAAAAAAAAAQ");
    }
}
