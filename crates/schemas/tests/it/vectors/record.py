"""Writes confluent.json: what Confluent's Python serializers write, ask a registry, and read.

pip install 'confluent-kafka[avro,protobuf,json,schemaregistry]' grpcio-tools; python record.py
"""
import base64, json, os, sys, tempfile, threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib.metadata import version
from urllib.parse import unquote

from confluent_kafka.schema_registry import *
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from grpc_tools import protoc

schemas, subjects, exchanges = [], {}, []


def answer(method, path, body):
    def registered(subject, number):
        id = subjects[subject][number - 1]
        return dict(schemas[id - 1], subject=subject, version=number, id=id)

    schema = body and {key: body[key] for key in ("schema", "schemaType", "references") if body.get(key)}
    match [method] + [unquote(part) for part in path.split("?")[0].split("/")[1:]]:
        case ["GET", "schemas", "ids", id]:
            return schemas[int(id) - 1]
        case ["GET", "subjects", subject, "versions", number]:
            return registered(subject, len(subjects[subject]) if number == "latest" else int(number))
        case ["POST", "subjects", subject]:
            return registered(subject, subjects[subject].index(schemas.index(schema) + 1) + 1)
        case ["POST", "subjects", subject, "versions"]:
            if schema not in schemas:
                schemas.append(schema)
            id = schemas.index(schema) + 1
            if id not in subjects.setdefault(subject, []):
                subjects[subject].append(id)
            return {"id": id}
    raise KeyError(path)


class Registry(BaseHTTPRequestHandler):
    def serve(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        try:
            status, said = 200, answer(self.command, self.path, body)
            exchanges.append({"method": self.command, "path": self.path, "body": body, "answer": said})
        except LookupError:
            status, said = 404, {"error_code": 40403, "message": "not found"}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(said).encode())

    do_GET = do_POST = serve

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Registry)
threading.Thread(target=server.serve_forever, daemon=True).start()
url = f"http://127.0.0.1:{server.server_port}"
client = lambda: SchemaRegistryClient({"url": url})
compact = lambda value: json.dumps(value, separators=(",", ":"))
record = lambda name, *fields: {"type": "record", "name": name, "namespace": "shop", "fields": list(fields)}
field = lambda name, type, **more: dict(name=name, type=type, **more)
enum = lambda *symbols, **more: dict(type="enum", name="State", symbols=symbols, **more)

texts = {
    "address": record("Address", field("city", "string")),
    "order": record(
        "Order", field("id", "int"), field("gone", {"type": "map", "values": "double"}), field("item", "string"),
        field("state", enum("NEW", "PAID", "LOST")), field("to", "shop.Address"), field("note", ["null", "string"]),
        field("sizes", {"type": "array", "items": "float"})),
    "later": record(
        "Purchase", field("sizes", {"type": "array", "items": "double"}), field("id", ["null", "double", "long"]),
        field("article", "string", aliases=["item"]), field("state", enum("OTHER", "NEW", default="OTHER")),
        field("note", "string"), field("tags", {"type": "array", "items": "string"}, default=["a", "b"]),
        field("by", record("Clerk", field("age", "int", default=3), field("rate", "double")), default={"rate": 0.5}),
        field("until", ["null", "long"], default=None)) | {"aliases": ["Order"]},
    "city": {"type": "string", "minLength": 2},
    "person": {"title": "Person", "type": "object", "required": ["age"],
               "properties": {"age": {"type": "integer", "minimum": 0}, "city": {"$ref": "city.json"}}},
}
texts = {name: compact(text) for name, text in texts.items()}

folder = tempfile.mkdtemp()
os.mkdir(f"{folder}/shop")
open(f"{folder}/shop/money.proto", "w").write('syntax = "proto3"; package shop; message Money { int64 in_cents = 1; }')
open(f"{folder}/shop/bill.proto", "w").write("""syntax = "proto3"; package shop;
import "shop/money.proto"; import "google/protobuf/timestamp.proto";
// A comment.
message Bill { string paid_by = 1; Money total = 2; google.protobuf.Timestamp at = 3; }
message Shelf { map<string, int32> stock = 1; message Row { int32 height = 1 [json_name = "h"]; } }""")
include = os.path.join(os.path.dirname(protoc.__file__), "_proto")
assert 0 == protoc.main(["protoc", f"-I{folder}", f"-I{include}", f"--python_out={folder}", "--include_imports",
                         f"--descriptor_set_out={folder}/set", "shop/bill.proto", "shop/money.proto"])
sys.path.insert(0, folder)
from shop.bill_pb2 import Bill, Shelf


def referring(kind, text, name, subject, other):
    registry = client()
    registry.register_schema(subject, Schema(texts[other], kind))
    number = registry.lookup_schema(subject, Schema(texts[other], kind)).version
    return Schema(texts[text], kind, [SchemaReference(name, subject, number)])


by = lambda strategy: {"subject.name.strategy": strategy}
topic = by(topic_subject_name_strategy)
order = dict(id=-300, gone={"x": 1.5}, item="thé", state="PAID", to={"city": "Rome"}, note="soon", sizes=[0.5, 2])
protobuf = lambda value, conf: (
    lambda: ProtobufSerializer(type(value), client(), conf), value, lambda: ProtobufDeserializer(type(value), {}, client()))
avro = lambda schema, value: (
    lambda: AvroSerializer(client(), schema(), conf=topic), value, lambda: AvroDeserializer(client()))
cases = {
    "order": avro(lambda: referring("AVRO", "order", "shop.Address", "address", "address"), order),
    "text": avro(lambda: '"string"', "ada"),
    "bytes": avro(lambda: '"bytes"', b"\1\2\3"),
    "bill": protobuf(Bill(paid_by="ada", total={"in_cents": 250}, at={"seconds": 7}), topic),
    "shelf": protobuf(Shelf(stock={"tea": 4}), by(record_subject_name_strategy)),
    "row": protobuf(Shelf.Row(height=9), by(topic_record_subject_name_strategy)),
    "person": (lambda: JSONSerializer(referring("JSON", "person", "city.json", "city", "city"), client(), conf=topic,
                                      json_encode=compact),
               {"age": 36, "city": "Rome"}, lambda: JSONDeserializer(None, schema_registry_client=client())),
}

if __name__ == "__main__":
    vectors = {"written by": {name: version(name) for name in ("confluent-kafka", "fastavro", "protobuf")}, "texts": texts,
               "descriptors": base64.b64encode(open(f"{folder}/set", "rb").read()).decode()}
    for name, (serializer, value, deserializer) in cases.items():
        context = SerializationContext(name, "value")
        written = serializer()(value, context)
        writing, exchanges[:] = exchanges[:], []
        assert deserializer()(written, context) == value
        vectors[name] = {"bytes": base64.b64encode(written).decode(), "writing": writing, "reading": exchanges[:]}
        exchanges.clear()
        if name == "order":
            vectors["order as later"] = AvroDeserializer(client(), texts["later"])(written, context)
            exchanges.clear()
    lines = ",\n".join(f"{json.dumps(name)}: {compact(value)}" for name, value in vectors.items())
    open(os.path.join(os.path.dirname(__file__), "confluent.json"), "w").write("{\n" + lines + "\n}\n")
