"""For every kind, objects with random strings must decode identically from JSON and from protobuf.

Usage: protobuf_differential.py DECODE_BODIES [SEED [OBJECTS_PER_KIND]]

Google's protobuf library encodes the objects, with descriptors built from proto/kubernetes.schema. Like Go, the test
puts every field that is not a pointer on the wire, even if it is zero. Each object must also survive a round trip
through Shoal's encoder.
"""
import base64
import datetime
import json
import pathlib
import random
import struct
import subprocess
import sys

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "scripts" / "lib"))
import kubernetes_schema
from kubernetes_schema import Field

MESSAGES = kubernetes_schema.read(ROOT / "proto" / "kubernetes.schema")
# The messages that the decoder knows without the schema, as apimachinery defines them.
BUILTIN_MESSAGES = {
    "Unknown": [Field(1, "typeMeta", "always", "TypeMeta"), Field(2, "raw", "always", "bytes"),
                Field(3, "contentEncoding", "always", "string"), Field(4, "contentType", "always", "string")],
    "TypeMeta": [Field(1, "apiVersion", "always", "string"), Field(2, "kind", "always", "string")],
    "Quantity": [Field(1, "string", "always", "string")],
    "IntOrString": [Field(1, "type", "always", "int64"), Field(2, "intVal", "always", "int32"),
                    Field(3, "strVal", "always", "string")],
    "Time": [Field(1, "seconds", "always", "int64"), Field(2, "nanos", "always", "int32")],
    "MicroTime": [Field(1, "seconds", "always", "int64"), Field(2, "nanos", "always", "int32")],
    "RawJSON": [Field(1, "raw", "always", "bytes")],
    "Strings": [Field(1, "items", "list", "string")],
}
# Strings that are also valid messages, or that YAML would read as something else.
TRICKY_STRINGS = ["mysql", "inference", "api.a.org", "100000000100000000", "null", "true", "~", "<<", "0x10", " a ", "\\"]
ALPHABETS = ["abcdefghijklmnopqrstuvwxyz0123456789-.", "".join(map(chr, range(1, 0x100))),
             " \"\\/\u0085\u2028\u2029\ufeff\ufffd\ufffe\uffff\U0001f41f"]


def identifier(name):
    return name.replace("/", "_").replace(".", "_").replace("$", "dollar").replace("-", "dash")


def add_field(descriptor, field):
    added = descriptor.field.add(name=identifier(field.name), number=field.number)
    added.label = added.LABEL_REPEATED if field.form in ("list", "map") else added.LABEL_OPTIONAL
    if field.form == "map":
        entry = descriptor.nested_type.add(name=field.name[0].upper() + field.name[1:] + "Entry")
        entry.options.map_entry = True
        add_field(entry, Field(1, "key", "always", "string"))
        add_field(entry, Field(2, "value", "always", field.type))
        added.type, added.type_name = added.TYPE_MESSAGE, f".{descriptor.name}.{entry.name}"
    elif field.type in MESSAGES or field.type in BUILTIN_MESSAGES:
        added.type, added.type_name = added.TYPE_MESSAGE, "." + identifier(field.type)
    else:
        added.type = getattr(added, "TYPE_" + field.type.upper())


def fill(message, fields):
    for name, value in fields.items():
        target, inner = getattr(message, name), message.DESCRIPTOR.fields_by_name[name].message_type
        if inner is not None and inner.GetOptions().map_entry:
            for key, item in value.items():
                if isinstance(item, dict):
                    fill(target[key], item)
                else:
                    target[key] = item
        elif isinstance(value, list) and inner is None:
            target.extend(value)
        elif isinstance(value, list):
            for item in value:
                fill(target.add(), item)
        elif inner is not None:
            target.SetInParent()
            fill(target, value)
        else:
            setattr(message, name, value)
    return message


def build_encoder():
    """Returns a function that encodes a dictionary of fields as the named message."""
    file = descriptor_pb2.FileDescriptorProto(name="kubernetes.proto", syntax="proto2")
    for name, fields in ({name: message.fields for name, message in MESSAGES.items()} | BUILTIN_MESSAGES).items():
        descriptor = file.message_type.add(name=identifier(name))
        for field in fields:
            add_field(descriptor, field)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    factory = message_factory.MessageFactory(pool)

    def encode(name, fields):
        message_class = factory.GetPrototype(pool.FindMessageTypeByName(identifier(name)))
        return fill(message_class(), fields).SerializeToString(deterministic=True)
    return encode


class Generator:
    """Generates random values. Each is a pair: the value for JSON, and the value for the protobuf library."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.schema_depth = 0
        self.density = 1.0  # the probability that a field is set

    def string(self):
        if self.random.random() < 0.2:
            return self.random.choice(TRICKY_STRINGS)
        return "".join(self.random.choices(self.random.choice(ALPHABETS), k=self.random.choice([1, 2, 5, 9, 18, 140])))

    def integer(self, bits):
        return self.random.choice([1, -1, 2**(bits - 1) - 1, -2**(bits - 1), self.random.getrandbits(bits - 1)])

    def time(self, with_microseconds):
        seconds, microseconds = self.random.randrange(253402300800), self.random.randrange(10**6) * with_microseconds
        time = datetime.datetime(1970, 1, 1) + datetime.timedelta(seconds=seconds, microseconds=microseconds)
        text = time.isoformat(timespec="microseconds" if with_microseconds else "seconds") + "Z"
        return text, {"seconds": seconds, "nanos": microseconds * 1000}

    def value(self, type_, zero):
        if type_ in MESSAGES:
            return self.union(type_) if MESSAGES[type_].is_union else self.message(type_, zero)
        string, number = ("", 0) if zero else (self.string(), self.integer(64 if type_ == "int64" else 32))
        match type_:
            case "string":
                return string, string
            case "bytes":
                data = self.random.randbytes(len(string))
                return base64.b64encode(data).decode(), data
            case "bool":
                return not zero, not zero
            case "int32" | "int64":
                return number, number
            case "double":
                return (number, float(number)) if number % 2 else (number + 0.25, number + 0.25)
            case "Quantity":
                return string or "0", {"string": string or "0"}
            case "IntOrString" if number % 2:
                return string, {"type": 1, "intVal": 0, "strVal": string}
            case "IntOrString":
                return number, {"type": 0, "intVal": number, "strVal": ""}
            case "Time" | "MicroTime":
                return (None, {}) if zero else self.time(type_ == "MicroTime")
            case "RawJSON":
                return (None, {}) if zero else ({string: [number]}, {"raw": json.dumps({string: [number]}).encode()})
            case "Strings":
                return [string, ""], {"items": [string, ""]}

    def union(self, name):
        field = self.random.choice(MESSAGES[name].fields)
        value, encoded = self.value(field.type, self.random.random() < 0.5)
        if field.form == "list":
            value, encoded = [value], [encoded]
        return value, {field.name: encoded}

    def message(self, name, zero):
        document, wire = {}, {}
        is_schema = name.endswith(".JSONSchemaProps")  # the only recursive message
        self.schema_depth += is_schema
        zero = zero or self.schema_depth > 2
        for field in MESSAGES[name].fields:
            is_set = not zero and self.random.random() < self.density
            if field.form in ("pointer", "list", "map") and not is_set:
                continue
            count = self.random.choice([1, 1, 2]) if field.form in ("list", "map") else 1
            pairs = [self.value(field.type, not is_set or self.random.random() > max(self.density, 0.8))
                     for _ in range(count)]
            if field.form == "map":
                keys = [self.string() for _ in pairs]
                value, encoded = (dict(zip(keys, side)) for side in zip(*pairs))
            else:
                value, encoded = map(list, zip(*pairs)) if field.form == "list" else pairs[0]
            wire[identifier(field.name)] = encoded
            if field.form == "inline":
                document |= value
            elif value is not None and not (field.form == "omitempty" and value in ("", 0)):
                document[field.name] = value
        self.schema_depth -= is_schema
        return document, wire


def first_difference(expected, actual, path=""):
    if isinstance(expected, list) and isinstance(actual, list):
        expected, actual = dict(enumerate(expected)), dict(enumerate(actual))
    if isinstance(expected, dict) and isinstance(actual, dict):
        differences = (first_difference(expected.get(key, ...), actual.get(key, ...), f"{path}.{key}")
                       for key in expected | actual)
        return next(filter(None, differences), None)
    if type(expected) is not type(actual) or expected != actual:
        return f"{path}: expected {expected!r:.200}, got {actual!r:.200}"
    return None


def main(decoder, seed="1", objects_per_kind="12"):
    kinds = {f"{message.api_version} {message.name}": name for name, message in MESSAGES.items() if message.is_kind}
    served = subprocess.run([decoder, "--kinds"], check=True, capture_output=True, text=True).stdout.splitlines()
    # Like custom resources, Shoal's own kinds have no protobuf form.
    failures = [f"{kind} is not in the schema" for kind in served
                if kind not in kinds and not kind.startswith("shoal.dev/")]
    encode, generator, cases = build_encoder(), Generator(int(seed)), []
    for kind, name in kinds.items():
        type_meta = dict(zip(("apiVersion", "kind"), kind.split()))
        for index in range(int(objects_per_kind)):
            generator.density = {0: 1.0, 1: 0.0}.get(index, 0.6)  # first every field, then none
            document, wire = generator.message(name, False)
            document |= type_meta
            envelope = {"typeMeta": type_meta, "raw": encode(name, wire), "contentEncoding": "", "contentType": ""}
            cases.append((f"{kind} #{index}, protobuf", document, b"k8s\0" + encode("Unknown", envelope)))
            cases.append((f"{kind} #{index}, JSON", document, json.dumps(document, ensure_ascii=index % 2).encode()))
    bodies = b"".join(struct.pack(">I", len(body)) + body for _, _, body in cases)
    for options in ([], ["--round-trip"]):
        lines = subprocess.run([decoder, *options], input=bodies, check=True, stdout=subprocess.PIPE).stdout.splitlines()
        for (label, document, _), line in zip(cases, lines, strict=True):
            if difference := first_difference(document, json.loads(line)):
                failures.append(" ".join([label, *options]) + f": {difference}")
    print(*failures[:20], f"seed {seed}: {len(kinds)} kinds, {len(cases)} bodies, {len(failures)} failures", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
