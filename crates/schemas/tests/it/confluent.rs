//! The bytes and the requests of confluent-kafka 2.16.2 for Python (with fastavro 1.14.0 and protobuf 7.37.1), as
//! `vectors/record.py` recorded them: we read the former, and write both.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::{Decode, Encode};
use gracchus_schemas::apache_avro::types::Value as Datum;
use gracchus_schemas::*;
use prost::Message;
use prost_reflect::prost_types::Timestamp;
use prost_reflect::{DescriptorPool, MessageDescriptor, ReflectMessage};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::server::{Server, reply};
use crate::{assert_invalid, decode, encode};

static VECTORS: LazyLock<Value> =
    LazyLock::new(|| serde_json::from_str(include_str!("vectors/confluent.json")).unwrap());

fn binary(text: &Value) -> Vec<u8> {
    STANDARD.decode(text.as_str().unwrap()).unwrap()
}

fn text(name: &str) -> Definition {
    Definition::new(VECTORS["texts"][name].as_str().unwrap())
}

/// Method and path, with what matters of the query.
fn line_of(exchange: &Value) -> String {
    essence(&format!(
        "{} {}",
        exchange["method"].as_str().unwrap(),
        exchange["path"].as_str().unwrap()
    ))
}

fn essence(line: &str) -> String {
    let (path, query) = line.split_once('?').unwrap_or((line, ""));
    format!("{path} {}", query.contains("format=serialized"))
}

fn exchanges(case: &str, phase: &str) -> &'static [Value] {
    VECTORS[case][phase].as_array().unwrap()
}

fn replaying(case: &'static str, phase: &'static str) -> Server {
    Server::start(move |asked| {
        let known = exchanges(case, phase)
            .iter()
            .find(|it| line_of(it) == essence(&asked.line));
        known.map_or_else(
            || reply(400, &json!("Python did not ask that")),
            |it| reply(200, &it["answer"]),
        )
    })
}

fn read<T: Decode>(case: &'static str) -> T {
    decode(
        &replaying(case, "reading").registry(),
        &binary(&VECTORS[case]["bytes"]),
    )
    .unwrap()
}

fn is_written_alike(case: &'static str, strategy: SubjectNameStrategy, value: impl Encode) {
    let server = replaying(case, "writing");
    let registry = Registry::new(server.config().value_subject_name_strategy(strategy)).unwrap();
    for _ in 0..2 {
        assert_eq!(
            encode(&registry, case, &value).unwrap(),
            binary(&VECTORS[case]["bytes"])
        );
    }
    let schema = |body: &Value| Schema::deserialize(body).unwrap();
    let ours: Vec<_> = server
        .asked()
        .iter()
        .map(|it| (essence(&it.line), schema(&it.body)))
        .collect();
    let posted = exchanges(case, "writing")
        .iter()
        .filter(|it| it["method"] == "POST");
    assert_eq!(
        ours,
        posted
            .map(|it| (line_of(it), schema(&it["body"])))
            .collect::<Vec<_>>()
    );
}

fn agrees<T: Encode + Decode + PartialEq + Debug>(
    case: &'static str,
    strategy: SubjectNameStrategy,
    value: T,
) {
    assert_eq!(read::<T>(case), value);
    is_written_alike(case, strategy, value);
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Order {
    id: i32,
    gone: BTreeMap<String, f64>,
    item: String,
    state: State,
    to: Address,
    pub(crate) note: Option<String>,
    sizes: Vec<f32>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum State {
    New,
    Paid,
    Lost,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Address {
    city: String,
}

impl AvroType for Order {
    fn schema() -> Definition {
        text("order").with_reference("shop.Address", "address", text("address"))
    }
}

pub(crate) fn order() -> Order {
    Order {
        id: -300,
        gone: [("x".to_owned(), 1.5)].into(),
        item: "thé".to_owned(),
        state: State::Paid,
        to: Address {
            city: "Rome".to_owned(),
        },
        note: Some("soon".to_owned()),
        sizes: vec![0.5, 2.0],
    }
}

/// The order in a later schema: renamed, reordered, promoted, and with new fields.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "Purchase")]
pub(crate) struct Later {
    sizes: Vec<f64>,
    #[serde(serialize_with = "without_tag")]
    id: Id,
    pub(crate) article: String,
    state: LaterState,
    note: String,
    tags: Vec<String>,
    by: Clerk,
    until: Option<i64>,
}

#[derive(Debug, Deserialize)]
enum Id {
    Null,
    Double(f64),
    Long(i64),
}

fn without_tag<S: serde::Serializer>(id: &Id, to: S) -> Result<S::Ok, S::Error> {
    match id {
        Id::Null => to.serialize_none(),
        Id::Double(number) => to.serialize_f64(*number),
        Id::Long(number) => to.serialize_i64(*number),
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum LaterState {
    Other,
    New,
}

#[derive(Debug, Serialize, Deserialize)]
struct Clerk {
    age: i32,
    rate: f64,
}

impl AvroType for Later {
    fn schema() -> Definition {
        text("later")
    }
}

#[test]
fn avro_with_a_reference() {
    agrees("order", SubjectNameStrategy::Topic, Avro(order()));
    let any: AvroValue = read("order");
    assert!(matches!(&any.value, Datum::Record(fields) if fields[0] == ("id".to_owned(), Datum::Int(-300))));
    is_written_alike("order", SubjectNameStrategy::Topic, any);
}

#[test]
fn avro_is_resolved_as_fastavro_does_it() {
    let Avro::<Later>(ours) = read("order");
    assert_eq!(json!(ours), VECTORS["order as later"]);
}

#[test]
fn avro_of_primitives() {
    assert_eq!(read::<Avro<String>>("text").0, "ada");
    let registry = replaying("text", "writing").registry();
    assert_eq!(
        encode(&registry, "text", Avro("ada")).unwrap(),
        binary(&VECTORS["text"]["bytes"])
    );
    let schema = AvroSchema::parse(Definition::new(r#"{"type":"bytes"}"#)).unwrap();
    agrees(
        "bytes",
        SubjectNameStrategy::Topic,
        AvroValue {
            schema,
            value: Datum::Bytes(vec![1, 2, 3]),
        },
    );
}

pub(crate) fn descriptor(name: &str) -> MessageDescriptor {
    static POOL: LazyLock<DescriptorPool> =
        LazyLock::new(|| DescriptorPool::decode(&binary(&VECTORS["descriptors"])[..]).unwrap());
    POOL.get_message_by_name(name).unwrap()
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Money {
    #[prost(int64, tag = "1")]
    in_cents: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Bill {
    #[prost(string, tag = "1")]
    paid_by: String,
    #[prost(message, optional, tag = "2")]
    total: Option<Money>,
    #[prost(message, optional, tag = "3")]
    at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Row {
    #[prost(int32, tag = "1")]
    pub(crate) height: i32,
}

impl ReflectMessage for Bill {
    fn descriptor(&self) -> MessageDescriptor {
        descriptor("shop.Bill")
    }
}

impl ReflectMessage for Row {
    fn descriptor(&self) -> MessageDescriptor {
        descriptor("shop.Shelf.Row")
    }
}

pub(crate) fn bill() -> Bill {
    Bill {
        paid_by: "ada".to_owned(),
        total: Some(Money { in_cents: 250 }),
        at: Some(Timestamp { seconds: 7, nanos: 0 }),
    }
}

#[test]
fn protobuf_with_imports_and_nested_messages() {
    agrees("bill", SubjectNameStrategy::Topic, Protobuf(bill()));
    agrees(
        "row",
        SubjectNameStrategy::TopicRecord,
        Protobuf(Row { height: 9 }),
    );
}

#[test]
fn protobuf_by_the_descriptors_of_the_registry() {
    assert_eq!(
        read::<DynamicProtobuf>("bill").0.transcode_to::<Bill>().unwrap(),
        bill()
    );
    assert_eq!(
        read::<DynamicProtobuf>("row").0.descriptor().full_name(),
        "shop.Shelf.Row"
    );
    is_written_alike(
        "shelf",
        SubjectNameStrategy::Record,
        read::<DynamicProtobuf>("shelf"),
    );
    let shelf = binary(&VECTORS["shelf"]["bytes"]);
    let as_bill = decode::<Protobuf<Bill>>(&replaying("shelf", "reading").registry(), &shelf);
    assert_invalid(as_bill, "the message type is `shop.Shelf`, expected `shop.Bill`");
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Person {
    pub(crate) age: i32,
    pub(crate) city: String,
}

impl JsonSchemaType for Person {
    fn schema() -> Definition {
        text("person").with_reference("city.json", "city", text("city"))
    }
}

#[test]
fn json_with_a_reference() {
    agrees(
        "person",
        SubjectNameStrategy::Topic,
        JsonSchema(Person {
            age: 36,
            city: "Rome".to_owned(),
        }),
    );
}
