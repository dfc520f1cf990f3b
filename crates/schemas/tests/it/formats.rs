//! The formats with a registry in memory: settings, hostile bytes, and the way through a broker and through streams.

use std::time::Duration;

use client::{Client, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig, TopicPartition};
use gracchus_schemas::*;
use serde_json::{Value, json};
use streams::{Reaction, StreamsBuilder, TestDriver};

use crate::confluent::{Bill, Later, Order, Person, Row, bill, order};
use crate::server::{Server, reply};
use crate::{assert_invalid, decode, encode};

fn mock(name: &str) -> RegistryConfig {
    RegistryConfig::default().url(format!("mock://{name}"))
}

fn framed(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], payload].concat()
}

async fn registered(registry: &Registry, schema_type: SchemaType, text: &str) -> i32 {
    registry
        .register("t-value", &Schema::new(schema_type, text))
        .await
        .unwrap()
}

#[test]
fn without_registering_a_schema_has_to_be_there() {
    let careful = Registry::new(mock("careful").auto_register_schemas(false)).unwrap();
    assert_invalid(encode(&careful, "t", Avro(order())), "subject not found");
    let written = encode(&Registry::of("mock://careful").unwrap(), "t", Avro(order())).unwrap();
    assert_eq!(encode(&careful, "t", Avro(order())).unwrap(), written);
}

#[tokio::test]
async fn what_is_written_in_the_latest_version_is_of_that_version() {
    let registry = Registry::new(
        mock("latest")
            .auto_register_schemas(false)
            .use_latest_version(true),
    )
    .unwrap();
    let id = registered(&registry, SchemaType::Avro, Later::schema().text()).await;
    let written = encode(&registry, "t", Avro(order())).unwrap();
    assert_eq!(written[..5], framed(id, &[]));
    assert_eq!(
        decode::<Avro<Later>>(&registry, &written).unwrap().0.article,
        "thé"
    );
    let mut silent = order();
    silent.note = None;
    assert_invalid(
        encode(&registry, "t", Avro(silent)),
        "in `note`: `Null` cannot be read as `String`",
    );

    registered(
        &registry,
        SchemaType::Json,
        r#"{"properties":{"age":{"maximum":9}}}"#,
    )
    .await;
    assert_invalid(
        encode(
            &registry,
            "t",
            JsonSchema(Person {
                age: 10,
                city: "Rome".into(),
            }),
        ),
        "/age",
    );

    let row = encode(
        &Registry::of("mock://latest").unwrap(),
        "t",
        Protobuf(Row { height: 1 }),
    )
    .unwrap();
    assert_eq!(encode(&registry, "t", Protobuf(Row { height: 1 })).unwrap(), row);
}

#[tokio::test]
async fn avro_that_claims_more_than_it_has_is_invalid() {
    let registry = Registry::in_memory();
    let list = r#"{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}"#;
    let huge = [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    for (schema, payload, words) in [
        (r#""string""#, &huge[..], "unexpected end of data"),
        (r#"{"type":"array","items":"null"}"#, &huge, "too many values"),
        (list, &[2; 100_000], "nested too deeply"),
        (list, &[4], "index 2 is out of range for 2 entries"),
        (r#""long""#, &[0xff; 11], "unterminated varint"),
        ("{", &[], "unusable schema"),
    ] {
        let id = registered(&registry, SchemaType::Avro, schema).await;
        assert_invalid(decode::<AvroValue>(&registry, &framed(id, payload)), words);
    }
    assert_invalid(
        decode::<AvroValue>(&registry, b"plain text"),
        "not serialized with a schema registry",
    );
    assert_invalid(
        decode::<JsonSchema<Value>>(&registry, &framed(1, b"1")),
        "schema type is Avro",
    );
}

#[tokio::test]
async fn a_time_is_not_read_in_another_unit() {
    #[derive(Debug, serde::Deserialize)]
    #[serde(transparent)]
    struct Micros(i64);
    impl AvroType for Micros {
        fn schema() -> Definition {
            Definition::new(r#"{"type":"long","logicalType":"timestamp-micros"}"#)
        }
    }
    let registry = Registry::in_memory();
    let id = registered(
        &registry,
        SchemaType::Avro,
        r#"{"type":"long","logicalType":"timestamp-millis"}"#,
    )
    .await;
    assert_invalid(
        decode::<Avro<Micros>>(&registry, &framed(id, &[2])),
        "cannot be read as",
    );
    let plain = encode(&registry, "t", Avro(5_i32)).unwrap();
    assert_eq!(decode::<Avro<Micros>>(&registry, &plain).unwrap().0.0, 5);
}

#[test]
fn no_cut_and_no_changed_byte_makes_a_reader_panic() {
    let registry = Registry::in_memory();
    let avro = encode(&registry, "a", Avro(order())).unwrap();
    for length in 0..avro.len() {
        assert_invalid(decode::<Avro<Later>>(&registry, &avro[..length]), "");
    }
    let mut refused = 0;
    for whole in [avro, encode(&registry, "p", Protobuf(bill())).unwrap()] {
        for (index, byte) in (5..whole.len()).flat_map(|index| [1, 2, 0x7f, 0xff].map(|byte| (index, byte))) {
            let mut bytes = whole.clone();
            bytes[index] = byte;
            refused += usize::from(match bytes[4] {
                2 => {
                    decode::<Avro<Later>>(&registry, &bytes).is_err()
                        | decode::<Avro<Order>>(&registry, &bytes).is_err()
                }
                _ => {
                    decode::<DynamicProtobuf>(&registry, &bytes).is_err()
                        | decode::<Protobuf<Bill>>(&registry, &bytes).is_err()
                }
            });
        }
    }
    assert!(refused > 50, "{refused}");
}

#[tokio::test]
async fn typed_protobuf_is_read_where_the_registry_has_only_text() {
    let registry = Registry::in_memory();
    let id = registered(
        &registry,
        SchemaType::Protobuf,
        "message Row { int32 height = 1; }",
    )
    .await;
    let bytes = framed(id, &[0, 8, 3]);
    assert_eq!(decode::<Protobuf<Row>>(&registry, &bytes).unwrap().0.height, 3);
    assert_invalid(decode::<DynamicProtobuf>(&registry, &bytes), "`.proto` text");
}

#[tokio::test]
async fn json_is_validated_by_its_references_and_nothing_else_is_fetched() {
    let lax = Registry::of("mock://json").unwrap();
    let strict = Registry::new(mock("json").json_fail_invalid_schema(true)).unwrap();
    let person = |city: &str| {
        JsonSchema(Person {
            age: 1,
            city: city.to_owned(),
        })
    };
    assert_invalid(encode(&lax, "t", person("R")), "at `/city`");
    let good = encode(&lax, "t", person("Rome")).unwrap();
    assert_eq!(
        decode::<JsonSchema<Person>>(&strict, &good).unwrap(),
        person("Rome")
    );
    let bad = [&good[..5], br#"{"age":1,"city":"R"}"#].concat();
    assert_eq!(decode::<JsonSchema<Person>>(&lax, &bad).unwrap(), person("R"));
    assert_invalid(decode::<JsonSchema<Person>>(&strict, &bad), "at `/city`");

    let elsewhere = Server::start(|_| reply(200, &json!({})));
    let remote = json!({ "$ref": format!("http://{}/s.json", elsewhere.address) });
    let bytes = framed(
        registered(&lax, SchemaType::Json, &remote.to_string()).await,
        b"1",
    );
    assert_invalid(
        decode::<JsonSchema<Value>>(&strict, &bytes),
        "remote schemas are not fetched",
    );
    assert!(decode::<JsonSchema<Value>>(&lax, &bytes).is_ok() && elsewhere.asked().is_empty());
}

#[tokio::test]
async fn subjects_are_listed_configured_and_deleted() {
    let registry = Registry::in_memory();
    let [one, two] = [r#""int""#, r#""long""#].map(|text| Schema::new(SchemaType::Avro, text));
    for (subject, schema, id) in [
        ("a/é", &one, 1),
        ("a/é", &two, 2),
        ("a/é", &one, 1),
        ("b", &two, 2),
    ] {
        assert_eq!(registry.register(subject, schema).await, Ok(id));
    }
    assert_eq!(registry.subjects().await.unwrap(), ["a/é", "b"]);
    assert_eq!(registry.versions("a/é").await.unwrap(), [1, 2]);
    let latest = registry.version("a/é", Version::Latest).await.unwrap();
    assert_eq!(registry.lookup("a/é", &two).await, Ok(Some(latest)));
    assert_eq!(registry.lookup("b", &one).await, Ok(None));

    registry
        .set_compatibility(None, Compatibility::Full)
        .await
        .unwrap();
    registry
        .set_compatibility(Some("b"), Compatibility::None)
        .await
        .unwrap();
    assert_eq!(registry.compatibility(Some("b")).await, Ok(Compatibility::None));
    registry.reset_compatibility("b").await.unwrap();
    assert_eq!(registry.compatibility(Some("b")).await, Ok(Compatibility::Full));

    assert!(registry.delete_subject("a/é", Deletion::Permanent).await.is_err());
    assert_eq!(
        registry
            .delete_version("a/é", Version::Latest, Deletion::Soft)
            .await,
        Ok(2)
    );
    assert_eq!(registry.delete_subject("a/é", Deletion::Soft).await, Ok(vec![1]));
    assert_eq!(registry.schema(1).await, Ok(one));
    assert_eq!(
        registry.delete_subject("a/é", Deletion::Permanent).await,
        Ok(vec![1, 2])
    );
    assert!(registry.schema(1).await.unwrap_err().is_not_found());
}

#[tokio::test]
async fn a_record_goes_through_a_broker() {
    let (cluster, registry) = (test_cluster::TestCluster::start().unwrap(), Registry::in_memory());
    let client = Client::of(&cluster.bootstrap_servers())
        .unwrap()
        .with_resources(registry.resources());
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    producer
        .send_typed("t", &Avro("ada"), &Protobuf(bill()))
        .await
        .unwrap()
        .await
        .unwrap();
    assert_eq!(
        registry.subjects().await.unwrap(),
        ["shop/money.proto", "t-key", "t-value"]
    );
    let config = ConsumerConfig::default().auto_offset_reset(OffsetReset::Earliest);
    let mut consumer = Consumer::new(client, config).unwrap();
    consumer.assign(&[TopicPartition::new("t", 0)]);
    let records = consumer.poll(Duration::from_secs(60)).await.unwrap();
    assert_eq!(
        consumer.decode(&records[0]).await.unwrap(),
        (Avro("ada".to_owned()), Protobuf(bill()))
    );
    let error = records[0].key_as::<Avro<String>>().unwrap_err();
    assert!(
        error.to_string().contains("requires a schema registry"),
        "{error}"
    );
}

#[test]
fn the_test_driver_of_streams_takes_a_registry_in_memory() {
    let builder = StreamsBuilder::new();
    builder
        .stream::<String, Avro<i64>>("in")
        .map_values(|Avro(number)| Avro(number.to_string()))
        .to("out");
    let resources = Registry::in_memory().resources();
    let mut driver = TestDriver::with(&builder.build(), resources, Reaction::Fail).unwrap();
    driver.send("in", "k", Avro(7_i32), 0).unwrap();
    assert_eq!(
        driver.receive("out").unwrap(),
        [("k".to_owned(), Avro("7".to_owned()))]
    );
}
