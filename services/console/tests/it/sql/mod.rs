//! SQL over topics: with a script for an engine, and with the real one where `GRACCHUS_SQL` names it.

mod real_engine;
mod scripted;

use std::time::Duration;

use client::{
    Client, ClientConfig, CreateMode, NewTopic, Producer, ProducerConfig, ProducerRecord, RecordHeader,
};
use console::messages::Source;
use console::sql::Engine;
use registry::Registry;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::testing::Served;
use web::{Cluster, SignIn};

use crate::messages::record;

const JAAS: &str = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="p" user_root="p" user_ann="p";"#;
const LONG: Duration = Duration::from_secs(300);
/// In the future, so that retention deletes nothing.
const SOME_TIME: i64 = 4_000_000_000_000;

/// A cluster where `root` may do all, and `ann` nothing.
struct Scene {
    _nodes: TestCluster,
    cluster: Cluster,
    client: Client,
    source: Source,
    root: Served,
}

#[derive(Debug, Default)]
struct Outcome {
    columns: Value,
    rows: Vec<Value>,
    warnings: Vec<Value>,
    done: Value,
    refused: Value,
}

impl Scene {
    async fn start(engine: Engine, topics: &[(&str, i32)]) -> Scene {
        let settings = [
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("listener.name.plaintext.plain.sasl.jaas.config", JAAS),
            (
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            ),
            ("super.users", "User:root;User:ANONYMOUS"),
            ("log.message.timestamp.after.max.ms", "9223372036854775807"),
        ];
        let nodes = TestCluster::start_with(1, &settings).unwrap();
        let mut own = ClientConfig::default().bootstrap_servers(nodes.bootstrap_servers());
        own.set("security.protocol", "SASL_PLAINTEXT").unwrap();
        own.set("sasl.mechanism", "PLAIN").unwrap();
        own.set("sasl.jaas.config", JAAS).unwrap();
        let sign_in = SignIn::Sasl {
            callers: own.clone(),
            mechanisms: vec!["PLAIN".to_owned()],
        };
        let cluster = Cluster::new(own, sign_in).unwrap();
        let (client, registry) = (cluster.own(), Registry::new(cluster.clone()));
        for (name, partitions) in topics {
            let topic = NewTopic {
                name: (*name).to_owned(),
                partitions: Some(*partitions),
                ..NewTopic::default()
            };
            let outcomes = client.create_topics(&[topic], CreateMode::Create).await.unwrap();
            assert!(outcomes[0].1.is_ok());
        }
        let masks = ["pay:value.card", "pay:header.token", "pay:key"].map(str::to_owned);
        let source = Source::new(registry.clone(), &masks);
        let router = console::sql::router(engine, source.clone(), LONG).merge(registry::router(registry));
        Scene {
            _nodes: nodes,
            root: Served::start(cluster.clone(), router).as_user("root", "p"),
            cluster,
            client,
            source,
        }
    }

    async fn write(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        let producer = Producer::new(self.client.clone(), ProducerConfig::default());
        for record in records {
            drop(producer.send(record).await.unwrap());
        }
        producer.try_flush().await.unwrap();
    }

    /// `orders`: 3 partitions of 1,000 records, a millisecond apart.
    async fn write_orders(&self) {
        let order = |n: i64| ProducerRecord {
            timestamp: Some(SOME_TIME + n / 3),
            ..record(
                "orders",
                (n % 3) as i32,
                json!({"n": n, "user": n % 2}).to_string(),
            )
        };
        self.write((0..3000).map(order)).await;
    }

    /// `users`, in Avro: Ada and Bo, whose ids are 0 and 1.
    async fn write_users(&self) {
        let fields = json!([{"name": "id", "type": "long"}, {"name": "name", "type": ["null", "string"]}]);
        let schema = json!({"type": "record", "name": "User", "fields": fields}).to_string();
        let answer = self
            .root
            .json(
                "POST",
                "/subjects/users-value/versions",
                json!({"schema": schema}),
            )
            .await;
        assert_eq!(answer.json()["id"], 1, "{}", answer.text());
        let users: [&[u8]; 2] = [b"\0\0\0\0\x01\x00\x02\x06Ada", b"\0\0\0\0\x01\x02\x02\x04Bo"];
        self.write(users.map(|it| record("users", 0, it))).await;
    }

    /// `sums`, in Protobuf, whose schema is the second: a number of 54 bits, and 2.
    async fn write_sums(&self) {
        let schema = json!({"schemaType": "PROTOBUF", "schema": "syntax = 'proto3'; message Sum { int64 cents = 1; }"});
        let answer = self
            .root
            .json("POST", "/subjects/sums-value/versions", schema)
            .await;
        assert_eq!(answer.status, 200);
        let sums: [&[u8]; 2] = [
            b"\0\0\0\0\x02\0\x08\x81\x80\x80\x80\x80\x80\x80\x10",
            b"\0\0\0\0\x02\0\x08\x02",
        ];
        self.write(sums.map(|it| record("sums", 0, it))).await;
    }

    /// `pay`: a record with a secret in each part.
    async fn write_payment(&self) {
        let token = RecordHeader {
            key: "token".into(),
            value: Some("secret".into()),
        };
        let payment = ProducerRecord {
            key: Some("secret".into()),
            headers: [token].into_iter().collect(),
            ..record("pay", 0, r#"{"card":"secret","sum":9007199254740993}"#)
        };
        self.write([payment]).await;
    }

    async fn run(&self, sql: &str) -> Outcome {
        run(&self.root, sql).await
    }

    async fn rows(&self, sql: &str) -> Value {
        let outcome = self.run(sql).await;
        assert_eq!(outcome.done["cut"], false, "{sql}: {outcome:?}");
        outcome.rows.into()
    }
}

async fn run(served: &Served, sql: &str) -> Outcome {
    let answer = served.json("POST", "/api/sql", json!({"sql": sql})).await;
    let mut outcome = Outcome::default();
    if answer.status != 200 {
        outcome.refused = answer.json();
        return outcome;
    }
    for event in answer.text().split_terminator("\n\n") {
        let (name, data) = event
            .strip_prefix("event: ")
            .unwrap()
            .split_once("\ndata: ")
            .unwrap();
        let data: Value = serde_json::from_str(data).unwrap();
        match name {
            "columns" => outcome.columns = data,
            "rows" => outcome.rows.extend(data.as_array().unwrap().iter().cloned()),
            "warning" => outcome.warnings.push(data),
            "done" => outcome.done = data,
            "refused" => outcome.refused = data,
            _ => assert_eq!(name, "progress"),
        }
    }
    outcome
}

impl Outcome {
    #[track_caller]
    fn assert_refused(&self, status: u16, words: &str) {
        let message = self.refused["message"].as_str().unwrap_or_default();
        assert!(
            self.refused["error_code"] == status && message.contains(words),
            "{words}: {self:?}"
        );
        assert!(self.done.is_null(), "{self:?}");
    }
}
