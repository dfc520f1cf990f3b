#!/usr/bin/env python3
"""Confluent's Python serializers and their client against a registry. A line for each case."""

import argparse
import json
import os
import sys
import time
import traceback

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
import suite

suite.in_venv("confluent-serializers", "confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2")

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.schema_registry.schema_registry_client import Metadata, MetadataProperties, ServerConfig
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--bootstrap", required=True)
parser.add_argument("--registry", required=True)
given = parser.parse_args()
RUN = f"p{time.time_ns() // 1_000_000}"
LOOK_UP = {"auto.register.schemas": False}
LATEST = {**LOOK_UP, "use.latest.version": True}


def client(path=""):
    """One that remembers nothing."""
    return SchemaRegistryClient({"url": given.registry + path})


def same(found, wanted):
    assert found == wanted, f"{found!r} instead of {wanted!r}"


def refused(code, call, *arguments):
    try:
        call(*arguments)
    except SchemaRegistryError as error:
        return same(error.error_code, code)
    raise AssertionError(f"not refused with {code}")


def travel(topic, value, serializer, deserializer):
    """Writes a value and reads it back."""
    context, told = SerializationContext(topic, MessageField.VALUE, []), []
    data = serializer(value, context)
    producer = Producer({"bootstrap.servers": given.bootstrap})
    producer.produce(topic, data, headers=context.headers, on_delivery=lambda *outcome: told.append(outcome))
    producer.flush(60)
    [(error, written)] = told
    same(error, None)
    consumer = Consumer({"bootstrap.servers": given.bootstrap, "group.id": RUN, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, written.partition(), written.offset())])
    read = consumer.poll(60)
    consumer.close()
    return deserializer(read.value(), SerializationContext(topic, MessageField.VALUE, read.headers()))


def order(*fields, **more):
    fields = [{"name": "id", "type": "long"}, *fields]
    return Schema(json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields}), "AVRO", **more)


def by_avro(topic, schema, value, settings=None, path=""):
    serializer = AvroSerializer(client(path), schema, conf=settings)
    same(travel(topic, value, serializer, AvroDeserializer(client(path))), value)


def avro(topic):
    second = order({"name": "note", "type": ["null", "string"], "default": None})
    by_avro(topic, order(), {"id": 1})
    by_avro(topic, second, {"id": 2, "note": "é"}, {"normalize.schemas": True})
    by_avro(topic, order(), {"id": 3}, LOOK_UP)
    by_avro(topic, None, {"id": 4, "note": None}, LATEST)
    same(client().get_versions(topic + "-value"), [1, 2])


def avro_references(topic):
    client().register_schema(topic + "-order", order())
    text = json.dumps({"type": "record", "name": "Parcel", "fields": [{"name": "order", "type": "shop.Order"}]})
    parcel = Schema(text, "AVRO", [SchemaReference("shop.Order", topic + "-order", 1)])
    for settings in (None, LOOK_UP, LATEST):
        by_avro(topic, parcel, {"order": {"id": 1}}, settings)
    same(client().get_referenced_by(topic + "-order", 1), [client().get_latest_version(topic + "-value").schema_id])
    refused(42206, client().delete_subject, topic + "-order")


def protobuf_references(topic):
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    field = 'field {{ name: "{}" number: {} label: LABEL_OPTIONAL type: {} }}'.format
    money = f'name: "{topic}/money.proto" message_type {{ name: "Money" {field("cents", 1, "TYPE_INT64")} }}'
    total = field("total", 1, 'TYPE_MESSAGE type_name: ".shop.Money"')
    at = field("at", 2, 'TYPE_MESSAGE type_name: ".google.protobuf.Timestamp"')
    orders = f"""name: "order.proto" dependency: ["{topic}/money.proto", "google/protobuf/timestamp.proto"]
        message_type {{ name: "First" }} message_type {{ name: "Order" {total} {at} }}"""
    for file in (money, orders):
        file = text_format.Parse(f'syntax: "proto3" package: "shop" {file}', descriptor_pb2.FileDescriptorProto())
        pool.AddSerializedFile(file.SerializeToString())
    kind = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    value = kind(total={"cents": 5}, at={"seconds": 9})
    for settings in ({}, LOOK_UP, LATEST):
        read = travel(topic, value, ProtobufSerializer(kind, client(), settings), ProtobufDeserializer(kind, {}, client()))
        same(read, value)
    stored = client().get_latest_version(topic + "-value")
    same((stored.version, [it.subject for it in stored.schema.references]), (1, [f"{topic}/money.proto"]))
    assert "message Order {" in stored.schema.schema_str, stored.schema.schema_str


def json_references(topic):
    client().register_schema(topic + "-money", Schema('{"type": "integer", "minimum": 0}', "JSON"))
    text = json.dumps({"title": "Order", "type": "object", "properties": {"total": {"$ref": "money.json"}}})
    schema = Schema(text, "JSON", [SchemaReference("money.json", topic + "-money", 1)])
    for settings in (None, LOOK_UP, LATEST):
        serializer = JSONSerializer(schema, client(), conf=settings)
        same(travel(topic, {"total": 5}, serializer, JSONDeserializer(None, schema_registry_client=client())), {"total": 5})


def guid_in_a_header(topic):
    # Their deserializer wants six bytes, wherever the id is.
    by_avro(topic, order(), {"id": 2**50}, {"schema.id.serializer": header_schema_id_serializer})


def context(topic):
    by_avro(topic, order({"name": "elsewhere", "type": "int"}), {"id": 1, "elsewhere": 2}, path=f"/contexts/.{RUN}")
    same(client().get_latest_version(f":.{RUN}:{topic}-value").schema_id, 1)
    assert f".{RUN}" in client().get_contexts()


def metadata_and_groups(subject):
    def major(number):
        return Metadata(None, MetadataProperties({"major": number}), None)

    client().set_config(subject, ServerConfig(compatibility_group="major"))
    same(client().get_config(subject).compatibility_group, "major")
    first, needed = client().register_schema(subject, order(metadata=major("1"))), {"name": "needed", "type": "int"}
    refused(40901, client().register_schema, subject, order(needed))
    client().register_schema(subject, order(needed, metadata=major("2")))
    same(client().get_latest_with_metadata(subject, {"major": "1"}).schema_id, first)
    same(client().get_schema(first).metadata.properties.properties, {"major": "1"})


def calls(subject):
    broken = order({"name": "needed", "type": "int"})
    first = client().register_schema_full_response(subject, order())
    same(client().lookup_schema(subject, order()).version, 1)
    same(client().get_schema_by_guid(first.guid), client().get_schema(first.schema_id))
    same(sorted(client().get_schema_types()), ["AVRO", "JSON", "PROTOBUF"])
    assert subject in client().get_subjects_by_schema_id(first.schema_id)
    assert (subject, 1) in [(it.subject, it.version) for it in client().get_schema_versions(first.schema_id)]
    same(client().get_subjects(subject_prefix=subject), [subject])
    same(client().test_compatibility(subject, broken), False)
    same(client().test_compatibility_all_versions(subject, order()), True)
    refused(40901, client().register_schema, subject, broken)
    refused(40403, client().lookup_schema, subject, broken)
    refused(42201, client().register_schema, subject, Schema("{", "AVRO"))
    same(client().set_compatibility(subject, "forward"), {"compatibility": "FORWARD"})
    same((client().get_compatibility(subject), client().get_compatibility()), ("FORWARD", "BACKWARD"))
    client().register_schema(subject, broken)
    same((client().update_mode(subject, "READONLY"), client().get_mode(subject)), ("READONLY", "READONLY"))
    refused(42205, client().delete_version, subject, 2)
    client().delete_mode(subject)
    client().delete_config(subject)
    same(client().get_global_mode(), "READWRITE")
    same(client().delete_version(subject, 2), 2)
    refused(40402, client().get_version, subject, 2)
    same(client().get_version(subject, 2, deleted=True).version, 2)
    same(client().delete_subject(subject), [1])
    same(client().delete_subject(subject, permanent=True), [1, 2])
    refused(40401, client().get_versions, subject)


failures = 0
cases = (avro, avro_references, protobuf_references, json_references, guid_in_a_header, context, metadata_and_groups, calls)
for case in cases:
    try:
        case(f"{RUN}-{case.__name__}")
        print(f"pass\t{case.__name__}", flush=True)
    except Exception as error:
        failures += 1
        print(f"FAIL\t{case.__name__}\t{error!r}", flush=True)
        traceback.print_exc()
print(f"{len(cases) - failures} passed, {failures} failed")
sys.exit(1 if failures else 0)
