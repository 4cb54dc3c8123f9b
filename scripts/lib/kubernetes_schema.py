"""Reads the *.schema files in proto/, whose format proto/schema.md describes."""
import dataclasses
import pathlib
import re

FORMS = ("pointer", "omitempty", "always", "inline", "list", "map")
BUILTIN_TYPES = ("string", "bytes", "bool", "int32", "int64", "uint32", "uint64", "double",
                 "Quantity", "IntOrString", "Time", "MicroTime", "RawJSON", "Strings")
FLAGS = "required keep_zero keep_explicit milli quiet retain_keys atomic is_checked_further is_flattened".split()
LIMITS = "min max items_max bytes_max".split()
FIELD_OPTIONS = FLAGS + LIMITS + """as c decoded default format harmless if_invalid if_missing ignored implied key_format
    merge_key raw rejected server typed untyped values""".split()
MESSAGE_OPTIONS = "c check of title writable".split()


@dataclasses.dataclass
class Field:
    number: int  # 0 if the field is not in the protobuf encoding
    name: str
    form: str
    type: str  # one of BUILTIN_TYPES, or a key of Schema.messages
    enum: str = ""
    options: dict = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Message:
    keyword: str
    name: str
    api_version: str
    file: str
    options: dict
    declared: list = dataclasses.field(default_factory=list)
    overrides: dict = dataclasses.field(default_factory=dict)

    is_kind = property(lambda self: self.keyword == "kind")
    is_union = property(lambda self: self.keyword == "union")

    @property
    def fields(self):
        """The fields of the protobuf encoding, in its order."""
        return sorted((field for field in self.declared if field.number), key=lambda field: field.number)


def split(text, separator):
    """Splits at each separator outside quotes."""
    kept = ", |" if separator == " " else ""  # A list may have spaces after its commas.
    return [part.strip() for part in re.findall(rf"""(?:"[^"]*"|'[^']*'|{kept}[^{separator}])+""", text)]


def unquote(text):
    return text[1:-1] if text.startswith(('"', "'")) else text


class Schema:
    def __init__(self, *paths):
        """Raises ValueError if a file is invalid."""
        self.messages = {}  # by full name, such as "core/v1.Pod"
        self.enums, self.limits = {}, {}  # name: (file, value)
        self.texts, self.includes = {}, []
        for path in map(pathlib.Path, paths):
            text = re.sub(r"^ *#.*\n", "", path.read_text(encoding="utf-8"), flags=re.M)
            for line in text.replace("\n" + 8 * " ", " ").splitlines():
                try:
                    self._declare(path.stem, split(line, " "))
                except ValueError as error:
                    raise ValueError(f"{path}: {error}: {line.strip()}") from None
        for name, message in self.messages.items():
            for field in message.declared:
                if field.type not in self.messages and (field.type not in BUILTIN_TYPES or field.form == "inline"):
                    raise ValueError(f"{name}.{field.name} has an invalid type: {field.type}")

    def _options(self, words, allowed):
        options = dict(word.partition("=")[::2] for word in words)
        if unknown := options.keys() - allowed:
            raise ValueError(f"unknown option {min(unknown)}")
        return {key: self.texts.get(value, value) for key, value in options.items()}

    def _declare(self, file, words):
        match words:
            case []:
                pass
            case ["package", package, api_version]:
                self._package, self._api_version = package, api_version
            case ["include", header]:
                self.includes.append(header)
            case ["limit", name, value]:
                self.limits[name] = file, value
            case ["text", name, value]:
                self.texts[name] = value
            case ["enum", name, *values] if name not in self.enums:
                self.enums[name] = file, values
            case [("kind" | "message" | "union" | "variant") as keyword, name, *rest] \
                    if f"{self._package}.{name}" not in self.messages:
                self._message = Message(keyword, name, self._api_version, file, self._options(rest, MESSAGE_OPTIONS))
                self.messages[f"{self._package}.{name}"] = self._message
            case [name, *rest] if name.endswith(":"):
                self._message.overrides[name[:-1]] = self._options(rest, FIELD_OPTIONS)
            case [number, name, form, type_, *rest] \
                    if form in FORMS and all(number != str(field.number) for field in self._message.declared):
                enum = type_ if type_ in self.enums else ""
                type_ = "string" if enum else type_ if type_ in BUILTIN_TYPES else qualify(type_, self._package)
                self._message.declared.append(
                    Field(0 if number == "-" else int(number), name, form, type_, enum, self._options(rest, FIELD_OPTIONS)))
            case _:
                raise ValueError("malformed or duplicated")

    def members(self, name):
        """Returns the fields that a message has in JSON."""
        message = self.messages[name]
        fields = self.members(qualify(message.options["of"], name)) if message.keyword == "variant" else []
        if message.is_kind:
            fields += [Field(0, key, "always", "string", "", {"required": ""}) for key in ("apiVersion", "kind")]
        for field in message.declared:
            fields += self.members(field.type) if field.form == "inline" else [field]
        if unknown := message.overrides.keys() - {field.name for field in fields}:
            raise ValueError(f"{name} has no field {min(unknown)}")
        return [dataclasses.replace(field, options=message.overrides.get(field.name, field.options)) for field in fields]


def qualify(name, neighbor):
    """Returns the full name of a message, which defaults to the package of `neighbor`."""
    return name if "." in name else f"{neighbor.partition('.')[0]}.{name}"


def read(path):
    """Returns the messages of the protobuf encoding by their full names."""
    return {name: message for name, message in Schema(path).messages.items() if message.keyword != "variant"}
