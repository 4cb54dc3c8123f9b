"""Definitions and custom objects that ask for much work. Each may be accepted or rejected; no agent may crash or stall."""

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
NAME = "amplifiers.example.com"
OBJECTS = "/apis/example.com/v1/namespaces/default/amplifiers"
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
TEXT = {"type": "string"}


def list_of(items, **keywords):
    return {"type": "array", "items": items, **keywords}


def record(properties, **keywords):
    return {"type": "object", "properties": properties, **keywords}


def cases():
    """Yields a description, the schema of the field `spec`, and a value."""
    deep_schema, deep_value = TEXT, "a"
    for _ in range(27):
        deep_schema, deep_value = record({"a": deep_schema}), {"a": deep_value}
    wide = {f"f{i}": TEXT for i in range(4000)}
    keyed = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["a"]}
    yield "deep nesting", deep_schema, deep_value
    yield "a backtracking pattern", {**TEXT, "pattern": "^(a+)+$"}, "a" * 900000 + "b"
    yield "an ambiguous pattern", {**TEXT, "pattern": "(a?){999}b"}, "a" * 900000
    yield "a large pattern many times", list_of({**TEXT, "pattern": "(a{999}){15}|"}), [""] * 30000
    yield "many large patterns", record({f"f{i}": {**TEXT, "pattern": "(a{999}){15}"} for i in range(4000)}), {}
    yield "many choices for many items", list_of({**TEXT, "oneOf": [{"minLength": 2}] * 9000}), ["a"] * 30000
    yield "a long enum for many items", list_of({"type": "integer", "enum": list(range(25000))}), [24999] * 30000
    yield "many properties for many items", list_of(record(wide, required=list(wide))), [{}] * 30000
    yield "a large default for many items", list_of(record({"a": {**TEXT, "default": "a" * 500000}})), [{}] * 30000
    yield "many keyed items", list_of(record({"a": {"type": "integer"}}, required=["a"]), **keyed), [{"a": i} for i in range(4000)]
    yield "many fields", record(wide), dict.fromkeys(wide, "a")


def run(cluster):
    column = {"name": "All", "type": "string", "jsonPath": ".spec" + "..*" * 100}
    for cluster.doing, schema, value in cases():
        version = {"name": "v1", "served": True, "storage": True, "additionalPrinterColumns": [column],
                   "schema": {"openAPIV3Schema": record({"spec": schema})}}
        spec = {"group": "example.com", "scope": "Namespaced", "names": {"plural": "amplifiers", "kind": "Amplifier"},
                "versions": [version]}
        cluster.patch(f"{DEFINITIONS}/{NAME}?fieldManager=test", "apply-patch+yaml", {"spec": spec})
        cluster.patch(f"{OBJECTS}/a?fieldManager=test", "apply-patch+yaml", {"spec": value})
        cluster.call("GET", OBJECTS, headers=TABLE)
        cluster.call("DELETE", f"{OBJECTS}/a")
        cluster.check()
    cluster.call("DELETE", f"{DEFINITIONS}/{NAME}")
