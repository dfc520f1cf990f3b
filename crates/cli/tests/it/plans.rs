//! The command lines that the console shows with its plans: a shell runs each, and the tools print the types of `views`.

use std::process::Command;

use client::{Client, Producer, ProducerConfig, ProducerRecord};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use testkit::Poll;
use tokio::runtime::Runtime;

use crate::gracchus::{BINARY, Done, run_connected};

/// Brokers hear of a change a moment after it is made.
const POLL: Poll = Poll::new(60, 50);

/// A name that a shell would run, and a tool would take for a flag.
const ODD: &str = "-a 'b' $(false)\n*";

pub(crate) struct Desk {
    runtime: Runtime,
    client: Client,
    servers: String,
}

impl Desk {
    pub(crate) fn at(servers: &str) -> Desk {
        let runtime = Runtime::new().unwrap();
        let client = runtime.block_on(async { Client::of(servers) }).unwrap();
        Desk {
            runtime,
            client,
            servers: servers.to_owned(),
        }
    }

    /// Plans a change, and has a shell do it.
    pub(crate) fn paste(&self, change: Value) {
        let change: views::Change = serde_json::from_value(change).unwrap();
        POLL.retry(|| {
            let plan = self.runtime.block_on(views::plan(&self.client, &change));
            let command = plan.map_err(|error| format!("{change:?}: {error}"))?.command;
            let script = format!("gracchus() {{ echo password | \"$BINARY\" \"$@\"; }}\n{command}");
            let mut shell = Command::new("bash");
            shell
                .args(["-ec", &script])
                .env("BINARY", BINARY)
                .env("SECRET_PLUG_IN", "s")
                .env_remove("GRACCHUS_COMMAND_CONFIG");
            let done = Done::of(shell.output().unwrap());
            assert_ne!(done.code, 2, "{command}: {done:?}");
            (done.code == 0)
                .then_some(())
                .ok_or(format!("{command}: {done:?}"))
        });
    }

    fn shows<T: DeserializeOwned>(&self, line: &[&str], is_wanted: impl Fn(&T) -> bool) -> T {
        POLL.retry(|| {
            let done = run_connected(
                &[&line[..2], &["-o", "json", "-b", &self.servers], &line[2..]].concat(),
                "",
            );
            serde_json::from_str(&done.out)
                .ok()
                .filter(&is_wanted)
                .ok_or(format!("{line:?}: {done:?}"))
        })
    }

    fn topic(&self, name: &str, is_wanted: impl Fn(&views::Topic) -> bool) -> views::Topic {
        self.shows(&["topic", "describe", "--", name], |all: &Vec<views::Topic>| {
            is_wanted(&all[0])
        })
        .remove(0)
    }

    fn write(&self, config: ProducerConfig, topic: &str, bytes: usize) {
        self.runtime.block_on(async {
            let is_transactional = config.transactional_id.is_some();
            let producer = Producer::new(self.client.clone(), config);
            if is_transactional {
                producer.init_transactions().await.unwrap();
                producer.begin_transaction().unwrap();
            }
            for _ in 0..6 {
                let record = ProducerRecord {
                    key: Some("k".into()),
                    partition: Some(0),
                    ..ProducerRecord::new(topic, vec![7; bytes])
                };
                producer.send(record).await.unwrap().await.unwrap();
            }
        });
    }
}

#[test]
fn the_lines_of_topics_groups_and_transactions_do_what_their_plans_say() {
    let nodes = TestCluster::start().unwrap();
    let desk = Desk::at(&nodes.bootstrap_servers());
    desk.paste(json!({ "kind": "create_topic", "topic": "t", "partitions": 2, "settings": { "cleanup.policy": "compact" } }));
    desk.paste(json!({ "kind": "clone_topic", "from": "t", "topic": "-u" }));
    desk.paste(json!({ "kind": "add_partitions", "topic": "-u", "partitions": 3 }));
    let settings = json!({ "retention.ms": "-1", "cleanup.policy": null });
    desk.paste(
        json!({ "kind": "alter_settings", "owner": { "kind": "topic", "name": "-u" }, "settings": settings }),
    );
    desk.topic("-u", |it| {
        it.partitions.len() == 3
            && it.settings.contains_key("retention.ms")
            && !it.settings.contains_key("cleanup.policy")
    });
    desk.write(ProducerConfig::default(), "t", 1);
    for (to, offset) in [
        (json!({ "kind": "latest" }), 6),
        (json!({ "kind": "shift", "by": -2 }), 4),
        (json!({ "kind": "time", "ms": 5 }), 0),
        (json!({ "kind": "offset", "offset": 3 }), 3),
        (json!({ "kind": "earliest" }), 0),
        (
            json!({ "kind": "exact", "offsets": [{ "topic": "t", "partition": 0, "offset": 2 }] }),
            2,
        ),
    ] {
        desk.paste(json!({ "kind": "reset_offsets", "group": ODD, "topics": ["t"], "to": to }));
        desk.shows(&["group", "describe", "--", ODD], |all: &[views::Group; 1]| {
            all[0].partitions[0].offset == Some(offset)
        });
    }
    desk.paste(json!({ "kind": "delete_offsets", "group": ODD, "topics": ["t:0"] }));
    desk.shows(&["group", "list"], |all: &[views::GroupRow; 1]| {
        all[0].lag == Some(6)
    });
    desk.paste(json!({ "kind": "delete_groups", "groups": [ODD] }));
    desk.shows(&["group", "list"], Vec::<views::GroupRow>::is_empty);
    desk.paste(json!({ "kind": "empty_topic", "topic": "t" }));
    desk.topic("t", |it| it.partitions[0].start == Some(6));
    desk.write(ProducerConfig::default().transactional_id(ODD), "t", 1);
    desk.paste(json!({ "kind": "end_transaction", "id": ODD }));
    desk.shows(&["txn", "list"], |it: &views::Transaction| !it.open);
    desk.paste(json!({ "kind": "delete_topics", "topics": ["t", "-u"] }));
    desk.shows(&["topic", "list"], Vec::<views::TopicRow>::is_empty);
}

#[test]
fn the_lines_of_access_and_moves_do_what_their_plans_say() {
    let authorizer = (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    let nodes = TestCluster::start_with(2, &[authorizer, ("super.users", "User:ANONYMOUS")]).unwrap();
    let desk = Desk::at(&nodes.bootstrap_servers());
    for _ in ["add", "set-password"] {
        desk.paste(json!({ "kind": "set_user", "user": "a b", "password": "" }));
        desk.shows(&["user", "list"], |all: &[views::Credential; 2]| {
            all[0].user == "a b"
        });
    }
    desk.paste(json!({ "kind": "delete_users", "users": ["a b"] }));
    desk.shows(&["user", "list"], Vec::<views::Credential>::is_empty);
    for (resource, name, pattern) in [
        ("group", ODD.trim_end_matches('*'), "prefixed"),
        ("topic", "*", "literal"),
        ("cluster", "kafka-cluster", "literal"),
    ] {
        let acls = json!([{ "principal": "User:*", "permission": "deny", "operation": "describe-configs", "resource": resource, "name": name, "pattern": pattern, "host": "*" }]);
        desk.paste(json!({ "kind": "create_acls", "acls": acls }));
        desk.shows(&["acl", "list"], |all: &Value| *all == acls);
        desk.paste(json!({ "kind": "delete_acls", "acls": acls }));
        desk.shows(&["acl", "list"], Vec::<views::Acl>::is_empty);
    }
    let entity = json!({ "user": null, "client-id": ODD });
    desk.paste(json!({ "kind": "alter_quota", "entity": entity, "values": { "request_percentage": 1.5, "producer_byte_rate": null } }));
    desk.shows(&["quota", "list"], |all: &Value| {
        *all == json!([{ "entity": entity, "values": { "request_percentage": 1.5 } }])
    });
    desk.paste(
        json!({ "kind": "alter_settings", "owner": { "kind": "cluster" }, "settings": { "plug.in": "" } }),
    );
    desk.shows(
        &["config", "describe", "--all-brokers"],
        |all: &Vec<views::Setting>| all.iter().any(|it| it.name == "plug.in"),
    );

    let turned = |topic: &str, copies: i16, throttle: Option<i64>| {
        desk.paste(json!({ "kind": "create_topic", "topic": topic, "replication_factor": copies }));
        desk.write(
            ProducerConfig::default(),
            topic,
            if throttle.is_some() { 900_000 } else { 1 },
        );
        let first = desk.topic(topic, |_| true).partitions[0].replicas[0];
        let moves = json!([{ "topic": topic, "partition": 0, "replicas": [3 - first, first] }]);
        desk.paste(json!({ "kind": "move_replicas", "moves": moves, "throttle": throttle }));
        first
    };
    let first = turned("t", 2, None);
    desk.paste(json!({ "kind": "elect_leaders", "topics": ["t"] }));
    desk.topic("t", |it| it.partitions[0].leader == Some(3 - first));
    let first = turned("u", 1, Some(1));
    desk.shows(&["partition", "moves"], |all: &[views::Move; 1]| {
        all[0].adding_replicas == [3 - first]
    });
    desk.paste(json!({ "kind": "cancel_moves" }));
    desk.topic("u", |it| it.partitions[0].replicas == [first]);
    desk.shows(&["quorum", "describe"], |it: &views::Quorum| {
        it.replicas[0].role == "leader"
    });
}
