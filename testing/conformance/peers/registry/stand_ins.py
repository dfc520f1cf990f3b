"""Modules that stand in for Karapace's, so that its tests judge a registry over HTTP.

Nothing here decides what is compatible, and none of Karapace's or Avro's rules is loaded: every verdict is the registry's.
Only the wording of a reason is put into that of Python's Avro library, which the tests expect.
"""
import importlib.machinery, importlib.util, json, os, re, sys, types, uuid

import avro.compatibility, avro.schema, requests
from avro.compatibility import SchemaCompatibilityResult, SchemaCompatibilityType

REGISTRY = None
# Theirs as they are: the HTTP client, two enums, and a function that trims text.
KEPT = {"karapace.core.client": "client.py", "karapace.core.schema_type": "schema_type.py",
        "karapace.core.compatibility": "compatibility/__init__.py",
        "karapace.core.protobuf.kotlin_wrapper": "protobuf/kotlin_wrapper.py"}
REPLACED = ("karapace.", "aiokafka.", "jsonschema.", "tests.integration.utils.")
SESSION = requests.Session()
SESSION.trust_env = False


def ask(method, path, body):
    answer = SESSION.request(method, REGISTRY + path, json=body, timeout=60)
    assert answer.ok, f"{method} {path}: {answer.status_code} {answer.text}"
    return answer.json()


class Text:
    """A schema as the tests hold it."""

    def __init__(self, schema_type, text):
        self.body = {"schemaType": schema_type, "schema": text}

    def __eq__(self, other):
        return self.body == other.body

    @property
    def schema(self):
        return json.loads(self.body["schema"]) if self.body["schemaType"] == "JSON" else self


class ProtobufSchema(Text):
    def __init__(self, schema):
        super().__init__("PROTOBUF", schema)

    def compare(self, reader, result):
        result.verdict = check(self, reader)


def check(old, new, level="BACKWARD", **config):
    subject = f"karapace-{uuid.uuid4()}"
    ask("PUT", f"config/{subject}", {"compatibility": level, **config})
    ask("POST", f"subjects/{subject}/versions", old.body)
    answer = ask("POST", f"compatibility/subjects/{subject}/versions/latest?verbose=true", new.body)
    if answer["is_compatible"]:
        return SchemaCompatibilityResult(SchemaCompatibilityType.compatible)
    reasons = [reason for reason in answer["messages"] if "errorType" in reason] or answer["messages"]
    paths = {path for reason in reasons for path in re.findall(r"path '(.*?)'", reason)}
    return SchemaCompatibilityResult(SchemaCompatibilityType.incompatible, reasons, set(map(reworded, reasons)), paths)


def reworded(reason):
    detail = re.search(r"additionalInfo:'(.*)'\}$", reason)
    if not detail:
        return reason
    if "MISSING_ENUM_SYMBOLS" in reason:
        return str(set(detail[1][1:-1].split(", ")))
    return detail[1].lower() if "TYPE_MISMATCH" in reason else detail[1]


def parse_avro(text, validate_enum_symbols=True):
    """The tests take Avro's schemas apart and build others of the parts. One that is not valid can only be an old one."""
    return avro.schema.parse(text) if validate_enum_symbols else Text("AVRO", text)


class AvroChecker:
    def get_compatibility(self, reader, writer):
        writer = Text("AVRO", json.dumps(writer.to_json()))
        if isinstance(reader, Text):
            return check(reader, writer, "FORWARD", validateNewSchemas=False)
        return check(writer, Text("AVRO", json.dumps(reader.to_json())))


class CompareResult:
    def is_compatible(self):
        return self.verdict.compatibility is SchemaCompatibilityType.compatible


def names():
    from karapace.core.schema_type import SchemaType

    def parse(schema_type, text):
        return ProtobufSchema(text) if schema_type is SchemaType.PROTOBUF else Text(schema_type.value, text)

    def between(reader, writer):
        return check(writer, reader)

    def under(old_schema, new_schema, compatibility_mode):
        return check(old_schema, new_schema, compatibility_mode.value)

    return {
        "SchemaType": SchemaType,
        "Subject": str,
        "CompareResult": CompareResult,
        "Location": lambda *_: None,
        "ProtobufSchema": ProtobufSchema,
        "ProtoParser": types.SimpleNamespace(parse=lambda _, text: ProtobufSchema(text)),
        "SchemaCompatibility": types.SimpleNamespace(check_compatibility=under),
        "ValidatedTypedSchema": types.SimpleNamespace(parse=parse),
        "check_protobuf_schema_compatibility": between,
        "compatibility": between,
        "parse_avro_schema_definition": parse_avro,
        "parse_jsonschema_definition": lambda text: Text("JSON", text),
    }


class Modules:
    """Makes up the modules. A name without a stand-in is an empty class: good for annotations, and it fails when used."""

    def __init__(self, source):
        self.source, self.names = source, {}

    def find_spec(self, name, *_):
        if name in KEPT:
            path = os.path.join(self.source, "src", "karapace", "core", KEPT[name])
            return importlib.util.spec_from_file_location(name, path)
        return importlib.machinery.ModuleSpec(name, self, is_package=True) if f"{name}.".startswith(REPLACED) else None

    def create_module(self, _):
        return None

    def exec_module(self, module):
        def find(name):
            if name.startswith("__"):
                raise AttributeError(name)
            return self.names.get(name) or type(name, (), {})
        module.__getattr__ = find


def install(registry, source):
    global REGISTRY
    REGISTRY = registry.rstrip("/") + "/"
    modules = Modules(source)
    sys.meta_path.insert(0, modules)
    modules.names = names()
    avro.compatibility.ReaderWriterCompatibilityChecker = AvroChecker
