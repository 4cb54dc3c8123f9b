"""Scenarios for CEL: single expressions, the rules of custom resources, and admission policies. Unlike the others, they
compare the text of errors, which the authors of rules and policies choose."""
import json
import pathlib
import re

from client import MERGE_PATCH
from definitions import COLLECTION
from documents import merged

HERE = pathlib.Path(__file__).parent
TABLE = HERE.parents[1] / "unit/model/cel"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
GROUP = "cel.example.com"
BATCH = 40  # The estimated cost of all rules of one definition is limited.
EVALUATED_MIN = 200  # Two servers that reject every rule would agree.
# A rule for the items of such lists is too expensive, and the error reveals its estimated cost.
LIST_SIZES = (10**7, 10**5)


def problems(response):
    """Returns the outcome of a request. kube-apiserver also quotes an invalid rule, and names its types at random."""
    def line(cause):
        message = re.sub(r"^(Invalid value: (\{.*?\}|\"(\\.|[^\"])*\"|true|false)|Required value): ", "", cause["message"], flags=re.S) \
            if "openAPIV3Schema" in cause["field"] and ".default" not in cause["field"] else cause["message"]
        message = re.sub(r"(Syntax error[^\n]*).*", r"\1", re.sub(r"selfType\d+", "selfType", message), flags=re.S)
        return f"{cause['field']} {cause['reason']} {message}"
    causes = response["body"].get("details", {}).get("causes", []) if response["code"] >= 400 else []
    return {"code": response["code"], "warnings": sorted(response["warnings"]),
            "problems": sorted(line(cause) for cause in causes if "contributed to" not in cause["message"])}


def definition(kind, schema):
    plural = f"{kind.lower()}s"
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}},
               "schema": {"openAPIV3Schema": {"type": "object", **schema}}}
    return {"metadata": {"name": f"{plural}.{GROUP}"},
            "spec": {"group": GROUP, "scope": "Cluster", "names": {"kind": kind, "plural": plural}, "versions": [version]}}


def install(client, kind, schema):
    """Returns the collection of the kind, and an object."""
    response = client.call("POST", COLLECTION, definition(kind, schema))
    assert response["code"] == 201, response
    collection = f"/apis/{GROUP}/v1/{kind.lower()}s"
    client.wait(collection, lambda response: response["code"] == 200)
    return collection, {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {"name": "sample"}}


def table():
    """Returns the expressions of the unit test by their line numbers, and the schema and value of `self`."""
    lines = (TABLE / "results.jsonl").read_text(encoding="utf-8").splitlines()
    return ({f"line-{number}": json.loads(line)[0] for number, line in enumerate(lines, 1)},
            json.loads((TABLE / "self.json").read_text(encoding="utf-8")))


def expressions(client, _):
    """Compiles and estimates each expression as a rule, and evaluates those that the server accepts."""
    rules, self = table()
    steps, accepted = {}, {}

    def dry_run(properties):
        return problems(client.call("POST", COLLECTION, definition("Trial", {"properties": properties}), dryRun="All"))
    for name, rule in rules.items():
        schema = {**self["schema"], "x-kubernetes-validations": [{"rule": rule, "message": "is false"}]}
        steps[f"compile:{name}"] = dry_run({"a": schema})
        if steps[f"compile:{name}"]["code"] == 201:
            accepted[name] = schema
            steps[f"estimate:{name}"] = dry_run({f"list{size}": {"type": "array", "maxItems": size, "items": schema}
                                                 for size in LIST_SIZES})
    assert len(accepted) >= EVALUATED_MIN, f"only {len(accepted)} expressions are valid rules"
    for start in range(0, len(accepted), BATCH):
        batch = dict(list(accepted.items())[start:start + BATCH])
        collection, empty = install(client, f"Batch{start}", {"properties": batch})
        for name in batch:
            steps[f"evaluate:{name}"] = problems(client.call("POST", collection, {**empty, name: self["value"]}, dryRun="All"))
    return steps


def summary(ours, differing):
    """Describes how many distinct expressions both servers have treated alike."""
    rules = table()[0]
    equal = {name for name in rules if not any(step.endswith(f":{name}") for step in differing)}
    evaluated = {rules[name] for name in equal if f"evaluate:{name}" in ours}
    return (f"figures: of {len(set(rules.values()))} distinct CEL expressions, {len(evaluated)} have the same estimate and "
            f"result, and {len({rules[name] for name in equal} - evaluated)} the same error in the definition")


def rules(client, sample):
    """Writes definitions with rules, and objects of one that gains its rules after the object exists."""
    steps = {}
    for name, field in sample["fields"].items():
        document = definition("Trial", {"properties": {"field": field}})
        steps[f"field:{name}"] = problems(client.call("POST", COLLECTION, document, dryRun="All"))
    collection, empty = install(client, "Rule", {"x-kubernetes-preserve-unknown-fields": True})
    client.call("POST", collection, merged(empty, sample["stored"]))
    versions = definition("Rule", sample["schema"])["spec"]["versions"]
    response = client.call("PATCH", f"{COLLECTION}/rules.{GROUP}", {"spec": {"versions": versions}}, MERGE_PATCH)
    assert response["code"] == 200, response
    client.wait(f"{collection}/sample", lambda response: "ready" in response["body"])
    for name, patch in sample["creates"].items():
        document = merged(merged(empty, {"metadata": {"name": "other"}}), patch)
        steps[f"create:{name}"] = problems(client.call("POST", collection, document, dryRun="All"))
    for name, patch in sample["updates"].items():
        path = f"{collection}/sample{'/status' if 'status' in patch else ''}"
        steps[f"update:{name}"] = problems(client.call("PATCH", path, patch, MERGE_PATCH, dryRun="All"))
    return steps


def policies(client, sample):
    """Binds one policy for each case to the ConfigMaps with the case's label."""
    collection = "/api/v1/namespaces/policies/configmaps"
    client.call("POST", "/api/v1/namespaces", {"metadata": {"name": "policies", "labels": {"tier": "test"}}})
    for path, documents in sample["setup"].items():
        for document in documents:
            assert client.call("POST", path, document)["code"] == 201, document

    def config_map(name):
        return {"metadata": {"name": name, "labels": {"case": name}}, "data": {"size": "3"}}
    for name, case in sample["cases"].items():
        rule = {"operations": ["*"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
        constraints = {"resourceRules": [rule], "objectSelector": {"matchLabels": {"case": name}}}
        if case.get("method", "POST") != "POST":
            client.call("POST", collection, config_map(name))
        for resource, spec in (("policies", merged({"matchConstraints": constraints}, case["policy"])),
                               ("policybindings", merged({"policyName": name, "validationActions": ["Deny"]},
                                                         case.get("binding", {})))):
            response = client.call("POST", f"{ADMISSION}/validatingadmission{resource}", {"metadata": {"name": name}, "spec": spec})
            assert response["code"] == 201, response
    steps = {}
    # kube-apiserver loads policies in the background, so the last one is tried until it takes effect.
    client.repeat(lambda: client.call("POST", collection, config_map(list(sample["cases"])[-1]), dryRun="All"),
                  lambda response: response["code"] >= 400)
    for name, case in sample["cases"].items():
        method = case.get("method", "POST")
        body = None if method == "DELETE" else merged(config_map(name), {"data": {"size": "4"}} if method == "PUT" else {})
        response = client.call(method, collection if method == "POST" else f"{collection}/{name}", body, dryRun="All")
        failure = response["body"] if response["code"] >= 400 else {}
        steps[name] = {"code": response["code"], "warnings": response["warnings"],
                       **{key: failure.get(key) for key in ("reason", "message", "details")}}
    return steps


SCENARIOS = {"cel-expressions": expressions, "cel-rules": rules, "cel-policies": policies}


def inputs(name, samples):
    """Returns what determines the requests of a scenario."""
    return [pathlib.Path(__file__).read_text(encoding="utf-8"), samples.get(name) or table()]
