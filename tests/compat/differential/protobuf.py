"""Encodes objects as Go clients do, following proto/kubernetes.schema.

Shoal's decoder is generated from the same file. A mistake in it still shows, because kube-apiserver decodes the same
bytes with its own definitions.
"""
import base64
import datetime
import json
import struct

MAGIC = b"k8s\0"
ZERO = {"string": "", "bytes": "", "bool": False, "int32": 0, "int64": 0, "double": 0, "IntOrString": 0, "Quantity": "0"}


def _varint(number):
    number &= (1 << 64) - 1
    data = bytearray()
    while number > 0x7f:
        data.append(number & 0x7f | 0x80)
        number >>= 7
    return bytes(data + bytes([number]))


def _number(tag, value):
    return _varint(tag << 3) + _varint(int(value))


def _bytes(tag, data):
    data = data.encode() if isinstance(data, str) else data
    return _varint(tag << 3 | 2) + _varint(len(data)) + data


def _time(text):
    if not text:
        return b""
    moment = datetime.datetime.fromisoformat(text)
    return _number(1, moment.timestamp()) + _number(2, moment.microsecond * 1000)


def _int_or_string(value):
    is_text = isinstance(value, str)
    return _number(1, is_text) + _number(2, 0 if is_text else value) + _bytes(3, value if is_text else "")


ENCODERS = {
    "string": lambda value: value,
    "bytes": base64.b64decode,
    "Quantity": lambda value: _bytes(1, str(value)),
    "IntOrString": _int_or_string,
    "Time": _time,
    "MicroTime": _time,
    "RawJSON": lambda value: _bytes(1, json.dumps(value)) if value is not None else b"",
    "Strings": lambda values: b"".join(_bytes(1, value) for value in values),
}


class Schema:
    def __init__(self, path):
        import kubernetes_schema  # From scripts/lib. The other users of this directory do not need it.
        messages = kubernetes_schema.read(path)
        self.messages = {name: [(field.number, field.name, field.form, field.type) for field in message.fields]
                         for name, message in messages.items()}
        self.packages = {message.api_version: name.partition(".")[0] for name, message in messages.items()}
        self.unions = {name for name, message in messages.items() if message.is_union}

    def _value(self, tag, type_name, value):
        if type_name in ("bool", "int32", "int64"):
            return _number(tag, value)
        if type_name == "double":
            return _varint(tag << 3 | 1) + struct.pack("<d", value)
        if type_name in self.unions:
            value = {key: value is not False if member == "bool" else value
                     for _, key, form, member in self.messages[type_name]
                     if member == "bool" or isinstance(value, list if form == "list" else dict)}
        if type_name in ENCODERS:
            return _bytes(tag, ENCODERS[type_name](value))
        return _bytes(tag, self._message(type_name, value or {}))

    def _message(self, name, document):
        data = b""
        for tag, key, form, type_name in self.messages[name]:
            value = document if form == "inline" else document.get(key)
            if form == "list":
                data += b"".join(self._value(tag, type_name, item) for item in value or [])
            elif form == "map":
                data += b"".join(_bytes(tag, _bytes(1, item) + self._value(2, type_name, value[item]))
                                 for item in sorted(value or {}))
            elif value is not None or form != "pointer":
                data += self._value(tag, type_name, ZERO.get(type_name) if value is None else value)
        return data

    def encode(self, document):
        api_version, kind = document["apiVersion"], document["kind"]
        package = "meta/v1" if kind == "DeleteOptions" else self.packages[api_version]
        return (MAGIC + _bytes(1, _bytes(1, api_version) + _bytes(2, kind)) +
                _bytes(2, self._message(f"{package}.{kind}", document)) + _bytes(3, "") + _bytes(4, ""))
