"""Reads proto/kubernetes.schema, whose header describes the format."""
import dataclasses

FORMS = ("pointer", "omitempty", "always", "inline", "list", "map")
BUILTIN_TYPES = ("string", "bytes", "bool", "int32", "int64", "double",
                 "Quantity", "IntOrString", "Time", "MicroTime", "RawJSON", "Strings")


@dataclasses.dataclass
class Field:
    number: int
    name: str
    form: str
    type: str  # one of BUILTIN_TYPES, or a key of the dictionary that read() returns


@dataclasses.dataclass
class Message:
    name: str
    api_version: str
    is_kind: bool
    is_union: bool
    fields: list


def read(path):
    """Returns the messages by their full names, such as "core/v1.Pod". Raises ValueError if the file is invalid."""
    messages = {}
    with open(path, encoding="utf-8") as lines:
        for line_number, line in enumerate(lines, 1):
            match line.partition("#")[0].split():
                case []:
                    pass
                case ["package", package, api_version]:
                    pass
                case [("kind" | "message" | "union") as keyword, name] if f"{package}.{name}" not in messages:
                    fields = []
                    messages[f"{package}.{name}"] = Message(name, api_version, keyword == "kind", keyword == "union", fields)
                case [number, name, form, type_] if form in FORMS and all(int(number) > f.number for f in fields):
                    qualified = type_ in BUILTIN_TYPES or "." in type_
                    fields.append(Field(int(number), name, form, type_ if qualified else f"{package}.{type_}"))
                case _:
                    raise ValueError(f"{path}:{line_number}: malformed, duplicated or out of order")
    for name, message in messages.items():
        for field in message.fields:
            if field.type not in messages and (field.type not in BUILTIN_TYPES or field.form == "inline"):
                raise ValueError(f"{path}: {name}.{field.name} has an invalid type: {field.type}")
    return messages
