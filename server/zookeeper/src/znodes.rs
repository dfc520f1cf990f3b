//! What lies where. All but `/gracchus` is as Apache Kafka 3.9 has it, with a few fields more.

use std::time::{SystemTime, UNIX_EPOCH};

use metadata::image::{Partition, Topic};
use model::{BrokerId, LeaderEpoch};
use quorum::VoterEndpoint;
use quorum::raft::Node;
use serde_json::{Map, Value, json};

use crate::Identity;

/// The id of the cluster.
pub(crate) const CLUSTER_ID: &str = "/cluster/id";
/// An ephemeral child for each broker that has a session.
pub(crate) const BROKERS: &str = "/brokers/ids";
/// Topics, their partitions and who is in sync: for people who look, never read back.
pub(crate) const TOPICS: &str = "/brokers/topics";
/// Ephemeral: who made it is the controller.
pub(crate) const CONTROLLER: &str = "/controller";
/// The epoch of the last controller. Its version fences every write of one.
pub(crate) const CONTROLLER_EPOCH: &str = "/controller_epoch";
/// What Apache Kafka does not have.
pub(crate) const OWN: &str = "/gracchus";
/// The metadata log since the snapshot, some batches to a child.
pub(crate) const LOG: &str = "/gracchus/log";
/// The snapshot that the log goes on from.
pub(crate) const SNAPSHOTS: &str = "/gracchus/snapshots";
/// What is too large for its child of those two.
pub(crate) const PARTS: &str = "/gracchus/parts";

/// The most that one request carries: half of what ZooKeeper takes unless told otherwise (`jute.maxbuffer`).
pub(crate) const REQUEST_BYTES: usize = 512 << 10;

const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

fn bytes(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}

/// A text in the object of a znode.
pub(crate) fn text_in(data: &[u8], field: &str) -> Option<String> {
    let value: Value = serde_json::from_slice(data).ok()?;
    Some(value.get(field)?.as_str()?.to_owned())
}

fn timestamp() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_millis().to_string()
}

pub(crate) fn cluster_id(id: &str) -> Vec<u8> {
    bytes(&json!({"version": "1", "id": id}))
}

pub(crate) fn broker(me: &Identity) -> Vec<u8> {
    let (mut endpoints, mut protocols) = (Vec::new(), Map::new());
    for it in &me.listeners {
        endpoints.push(match it.host.contains(':') {
            true => format!("{}://[{}]:{}", it.name, it.host, it.port),
            false => format!("{}://{}:{}", it.name, it.host, it.port),
        });
        let protocol = PROTOCOLS.get(usize::from(it.security_protocol.unsigned_abs()));
        protocols.insert(it.name.to_string(), json!(protocol));
    }
    let plain = me.listeners.iter().find(|it| it.security_protocol == 0);
    let mut broker = json!({
        "version": 5,
        "endpoints": endpoints,
        "listener_security_protocol_map": protocols,
        "host": plain.map(|it| &*it.host),
        "port": plain.map_or(-1, |it| i32::from(it.port)),
        "jmx_port": -1,
        "features": {},
        "timestamp": timestamp(),
        "directory_id": me.directory_id.to_string(),
    });
    if let Some(rack) = &me.rack {
        broker["rack"] = json!(rack);
    }
    bytes(&broker)
}

/// Whether a registration, or `/controller`, was made by this node: in this session, an earlier one, or an earlier process.
pub(crate) fn is_of(data: &[u8], me: &Identity) -> bool {
    text_in(data, "directory_id") == Some(me.directory_id.to_string())
}

pub(crate) fn controller(me: &Identity, node: &Node, epoch: LeaderEpoch) -> Vec<u8> {
    let endpoint = |it: &VoterEndpoint| json!({"name": &*it.name, "host": &*it.host, "port": it.port});
    bytes(&json!({
        "version": 2,
        "brokerid": me.id.0,
        "timestamp": timestamp(),
        "kraftControllerEpoch": -1,
        "controller_epoch": epoch.0,
        "directory_id": me.directory_id.to_string(),
        "listeners": node.endpoints.iter().map(endpoint).collect::<Vec<_>>(),
    }))
}

pub(crate) fn read_controller(data: &[u8]) -> Option<(LeaderEpoch, Node)> {
    let value: Value = serde_json::from_slice(data).ok()?;
    let number = |field: &str| i32::try_from(value.get(field)?.as_u64()?).ok();
    let endpoint = |it: &Value| {
        Some(VoterEndpoint {
            name: it.get("name")?.as_str()?.into(),
            host: it.get("host")?.as_str()?.into(),
            port: it.get("port")?.as_u64()?.try_into().ok()?,
        })
    };
    let listeners = value.get("listeners")?.as_array()?;
    let node = Node {
        id: BrokerId(number("brokerid")?),
        endpoints: listeners.iter().map(endpoint).collect::<Option<_>>()?,
    };
    Some((LeaderEpoch(number("controller_epoch")?), node))
}

fn ids(brokers: &[BrokerId]) -> Value {
    brokers.iter().map(|id| id.0).collect()
}

/// Of a topic with tens of thousands of partitions the replicas do not fit, and are left out.
pub(crate) fn topic(topic: &Topic) -> Vec<u8> {
    let by_partition = |of: fn(&Partition) -> &[BrokerId]| -> Map<String, Value> {
        let some = topic.partitions.iter().filter(|(_, it)| !of(it).is_empty());
        some.map(|(index, it)| (index.to_string(), ids(of(it)))).collect()
    };
    let id = topic.id.to_string();
    let whole = bytes(&json!({
        "version": 3,
        "topic_id": id,
        "partitions": by_partition(|it| &it.replicas),
        "adding_replicas": by_partition(|it| &it.adding_replicas),
        "removing_replicas": by_partition(|it| &it.removing_replicas),
    }));
    match whole.len() <= REQUEST_BYTES {
        true => whole,
        false => bytes(&json!({"version": 3, "topic_id": id})),
    }
}

pub(crate) fn state(partition: &Partition, controller: LeaderEpoch) -> Vec<u8> {
    bytes(&json!({
        "version": 1,
        "controller_epoch": controller.0,
        "leader": partition.leader.map_or(-1, |id| id.0),
        "leader_epoch": partition.leader_epoch.0,
        "isr": ids(&partition.isr),
    }))
}

/// Whether two contents say the same, whichever controller wrote them.
pub(crate) fn say_the_same(one: &[u8], other: &[u8]) -> bool {
    let read = |data| {
        let mut fields: Map<String, Value> = serde_json::from_slice(data).ok()?;
        fields.remove("controller_epoch");
        Some(fields)
    };
    one == other || read(one).is_some_and(|one| Some(one) == read(other))
}

#[cfg(test)]
mod tests {
    use model::Uuid;

    use super::*;

    #[test]
    fn the_controller_is_read_as_it_was_written_and_apache_kafkas_is_not_taken_for_one() {
        let endpoint = VoterEndpoint {
            name: "CONTROLLER".into(),
            host: "::1".into(),
            port: 9093,
        };
        let node = Node {
            id: BrokerId(3),
            endpoints: [endpoint].into(),
        };
        let me = Identity {
            cluster_id: "c".into(),
            id: node.id,
            directory_id: Uuid([3; 16]),
            epoch: LeaderEpoch(0),
            listeners: Vec::new(),
            rack: None,
            controller: None,
        };
        let written = controller(&me, &node, LeaderEpoch(7));
        assert!(is_of(&written, &me));
        assert_eq!(read_controller(&written), Some((LeaderEpoch(7), node)));
        let theirs = br#"{"version":2,"brokerid":3,"timestamp":"1","kraftControllerEpoch":-1}"#;
        assert!(!is_of(theirs, &me));
        assert_eq!(read_controller(theirs), None);
    }
}
