"""Generates codec tables for existing C structs. proto/runtime/README.md describes the schema language."""
import os
import tomllib

from .c_text import GENERATED
from .schema import FIELDS_MAX, KEY_MAX, Loader, SchemaErrors, check_attributes, is_int

COMMON = {"key", "name", "type", "required", "flag", "when", "unless"}
# For each type: the C types that its member may have, its optional attributes and its mandatory ones.
TYPES = {
    "uint": (["uint8_t", "uint16_t", "uint32_t", "uint64_t"], {"max", "plus_one", "max_items"}, set()),
    "int": (["int32_t"], set(), {"min", "max"}),
    "bool": (["bool"], set(), set()),
    "text": (["const char *"], {"max_items"}, set()),
    "chars": (["char *"], set(), set()),
    "bytes": (["const uint8_t *"], set(), {"max"}),
    "fixed": (["uint8_t *"], set(), set()),
    "encoded": (["struct bytes"], set(), set()),
}


def rules_of(field):
    return TYPES.get(field["type"]) or ([f"struct {field['type']}"], {"max_items"}, set())


def check_field(loader, place, name, field, earlier, structs):
    if field.get("type") not in TYPES.keys() | structs.keys():
        loader.fail(place, f"type: '{field.get('type')}' is unknown, or is defined later")
        return
    _, optional, mandatory = rules_of(field)
    part_of = structs.get(field["type"], {}).get("part_of")
    check_attributes(loader, place, field, {"key", "type"} if part_of else COMMON | optional | mandatory)
    if part_of not in (None, name):
        loader.fail(place, f"type: '{field['type']}' can only be used in '{part_of}'")
    for attribute in sorted((mandatory | (set() if part_of else {"name"})) - field.keys()):
        loader.fail(place, f"{attribute}: is missing")
    if not is_int(field.get("key")) or not 1 <= field["key"] <= KEY_MAX:
        loader.fail(place, f"key: expected a number 1..{KEY_MAX}")
    elif any(other.get("key") == field["key"] for other in earlier):
        loader.fail(place, f"key {field['key']} is already in use")
    conditions = [field[attribute] for attribute in ("when", "unless") if attribute in field]
    if len(conditions) + ("flag" in field) > 1:
        loader.fail(place, "flag, when and unless exclude each other")
    elif conditions and not any(other.get("name") == conditions[0] for other in earlier):
        loader.fail(place, f"'{conditions[0]}' is not an earlier field")


def load(paths, root):
    """Returns the headers to include and the structs by name. Raises SchemaErrors."""
    loader, includes, structs = Loader(), [], {}
    for path in paths:
        try:
            with open(os.path.join(root, path), encoding="utf-8") as file:
                text = file.read()
            document = tomllib.loads(text)
        except (OSError, tomllib.TOMLDecodeError) as error:
            raise SchemaErrors([f"{path}: {error}"]) from error
        loader.sources[path] = text.splitlines()
        check_attributes(loader, path, document, {"includes", "struct"})
        includes += document.get("includes", [])
        for name, struct in document.get("struct", {}).items():
            place, fields = loader.locate(path, f"struct.{name}"), struct.get("fields", [])
            check_attributes(loader, place, struct, {"fields", "root", "part_of"})
            if not 1 <= len(fields) <= FIELDS_MAX:
                loader.fail(place, f"fields: expected 1 to {FIELDS_MAX}")
            for index, field in enumerate(fields):
                place = loader.locate(path, f"struct.{name}", field.get("name"))
                check_field(loader, place, name, field, fields[:index], structs)
            structs[name] = struct
    if loader.errors:
        raise SchemaErrors(loader.errors)
    return includes, structs


def type_check(owner, member, c_types):
    cases = ", ".join(f"{c_type}: 1" for c_type in c_types)
    return f'static_assert(_Generic((({owner} *)0)->{member}, {cases}, default: 0), "{member} has the wrong type");'


def field_entry(owner, field):
    """Returns the initializer of a `struct codec_field`, and the checks of its members' C types."""
    is_struct, name = field["type"] not in TYPES, field.get("name")
    entry, checks = {"key": field["key"], "kind": "CODEC_STRUCT" if is_struct else f"CODEC_{field['type'].upper()}"}, []
    if is_struct:
        entry["type"] = f"&{field['type']}_type"
    if name:
        value = f"{name}[0]" if "max_items" in field else name
        entry |= {"offset": f"offsetof({owner}, {name})", "size_bytes": f"sizeof((({owner} *)0)->{value})"}
        may_be_negative = field.get("plus_one") and "flag" not in field
        checks.append(type_check(owner, value, ["int64_t"] if may_be_negative else rules_of(field)[0]))
    count = f"{name}_count" if "max_items" in field else f"{name}_bytes" if field["type"] == "bytes" else None
    if count:
        entry["count_offset"] = f"offsetof({owner}, {count})"
        checks.append(type_check(owner, count, ["size_t"]))
    if field["type"] in ("uint", "bool"):
        entry["max"] = 1 if field["type"] == "bool" else f"UINT64_MAX >> (64 - 8 * {entry['size_bytes']})"
    entry |= {key: str(field[key]).lower() for key in ("required", "plus_one") if key in field}
    entry |= {key: field[key] for key in ("min", "max", "max_items") if key in field}
    for condition in sorted(field.keys() & {"flag", "when", "unless"}):
        entry |= {"condition": f"CODEC_{condition.upper()}",
                  "condition_offset": f"offsetof({owner}, {field[condition]})"}
        checks.append(type_check(owner, field[condition], ["bool" if condition == "flag" else "uint32_t"]))
    return "    {" + ", ".join(f".{key} = {value}" for key, value in entry.items()) + "},", checks


def signatures(name):
    return (f"void {name}_encode(const struct {name} *value, struct buf *out)",
            f"enum codec_result {name}_decode(struct bytes in, struct arena *arena, struct {name} *ret_value)")


def generate(paths, root, header_name):
    """Returns the text of the header and of the source file."""
    includes, structs = load(paths, root)
    banner, guard = GENERATED.format(files=", ".join(paths)), "SHOAL_" + header_name.upper().replace(".", "_")
    header = [banner, f"#ifndef {guard}", f"#define {guard}", "", '#include "common/codec.h"']
    header += [f'#include "{include}"' for include in includes]
    source = [banner, f'#include "{header_name}"']
    for name, struct in structs.items():
        owner = f"struct {struct.get('part_of', name)}"
        entries = [field_entry(owner, field) for field in struct["fields"]]
        source += ["", *(check for _, checks in entries for check in checks),
                   f"static const struct codec_field {name}_fields[] = {{", *(entry for entry, _ in entries), "};",
                   f"static const struct codec_type {name}_type = {{{name}_fields, {len(entries)}, sizeof({owner})}};"]
        if struct.get("root"):
            encode, decode = signatures(name)
            header += ["", f"{encode};", f"{decode};"]
            source += ["", encode, "{", f"    codec_encode(&{name}_type, value, out);", "}",
                       "", decode, "{", f"    return codec_decode(&{name}_type, in, arena, ret_value);", "}"]
    return "\n".join([*header, "", "#endif", ""]), "\n".join([*source, ""])
