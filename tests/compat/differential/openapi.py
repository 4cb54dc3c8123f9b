"""The OpenAPI definitions of the built-in kinds: their names, the types of their fields, and how their lists merge."""
NAME = "openapi"
IDENTITY = "x-kubernetes-group-version-kind"
CUSTOM_GROUPS = ("example.com/", "gateway.networking.k8s.io/")
MERGE_RULES = ("x-kubernetes-patch-strategy", "x-kubernetes-patch-merge-key")


def reference_of(schema):
    return schema.get("allOf", [schema])[0].get("$ref", "").rpartition("/")[2]


def type_of(schema, found):
    """Returns a text such as "array of integer/int32", and appends the definitions that it names to `found`."""
    if reference_of(schema):
        found.append(reference_of(schema))
        return found[-1]
    inner = schema.get("items") or schema.get("additionalProperties")
    names = sorted(option["type"] for option in schema.get("oneOf", [])) or [schema.get("type", "any")]
    return "|".join(names) + (f"/{schema['format']}" if "format" in schema else "") + (f" of {type_of(inner, found)}" if inner else "")


def identities_of(schema):
    return [(f"{one['group']}/{one['version']}".lstrip("/"), one["kind"]) for one in schema.get(IDENTITY, [])]


def describe(prefix, schemas, kinds):
    """Returns a step for each definition that is reachable from the kinds. A dangling reference fails."""
    found = [name for name, schema in schemas.items() if kinds.intersection(identities_of(schema))]
    steps = {}
    for name in found:
        if f"{prefix}:{name}" in steps:
            continue
        schema = schemas[name]
        step = steps[f"{prefix}:{name}"] = {"is": type_of(schema, found), "identities": str(identities_of(schema))}
        for key, field in schema.get("properties", {}).items():
            step[f"field:{key}"] = type_of(field, found)
            if prefix == "v2" and any(rule in field for rule in MERGE_RULES):
                step[f"merge:{key}"] = " ".join(field.get(rule, "") for rule in MERGE_RULES)
    return steps


def transcript(client, resources):
    listed = [resource for resource in resources.values()
              if "list" in resource.entry["verbs"] and not resource.api_version.startswith(CUSTOM_GROUPS)]
    kinds = {(resource.api_version, resource.entry["kind"] + suffix) for resource in listed for suffix in ("", "List")}
    steps = describe("v2", client.get("/openapi/v2")["body"]["definitions"], kinds)
    for api_version in sorted({resource.api_version for resource in listed}):
        url = f"/openapi/v3/apis/{api_version}" if "/" in api_version else "/openapi/v3/api/v1"
        steps.update(describe("v3", client.get(url)["body"]["components"]["schemas"], kinds))
    return steps
