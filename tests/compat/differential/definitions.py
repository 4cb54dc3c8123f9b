"""Installs the definitions of the custom resources in the samples, and tests CustomResourceDefinitions themselves."""
from client import APPLY_PATCH, MERGE_PATCH, PROTOBUF
from documents import collection_of, definition_of, merged, object_of
from scenario import TABLE, Scenario

RESOURCE = "customresourcedefinitions.v1.apiextensions.k8s.io"
COLLECTION = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def await_established(client, name):
    def is_established(response):
        conditions = response["body"].get("status", {}).get("conditions") or []
        return any(condition["type"] == "Established" and condition["status"] == "True" for condition in conditions)
    return client.wait(f"{COLLECTION}/{name}", is_established)


def install(client, samples):
    for sample in (sample for sample in samples.values() if "definition" in sample):
        spec, definition = sample["definition"], definition_of(sample)
        client.call("POST", COLLECTION, definition)
        await_established(client, definition["metadata"]["name"])
        for version in spec["versions"]:
            client.wait(f"/apis/{spec['group']}/{version['name']}", lambda response, plural=spec["names"]["plural"]:
                        plural in [entry["name"] for entry in (response["body"] or {}).get("resources", [])])
        if "fixture" in sample:
            created = client.call("POST", collection_of(sample), object_of(sample, sample["fixture"]))
            assert created["code"] in (201, 409), created


def without_common_fields(schema):
    """Each server describes apiVersion, kind and metadata in its own words."""
    if not isinstance(schema, dict):
        return schema
    return {key: "COMMON" if key in ("apiVersion", "kind", "metadata") else without_common_fields(value)
            for key, value in schema.items()}


class DefinitionScenario(Scenario):
    """A definition's name follows from its spec, so the usual scenario does not fit."""

    def with_version(self, patch):
        return merged(self.object, {"spec": {"versions": [merged(self.object["spec"]["versions"][0], patch)]}})

    def validation(self):
        self.variants(dryRun="All")
        versions = {f"version:{name}": patch for name, patch in self.sample["versions"].items()}
        for name, field in self.sample["fields"].items():
            versions[f"field:{name}"] = {"schema": {"openAPIV3Schema": {"properties": {"field": field}}}}
        for index, pattern in enumerate(self.sample["patterns"]):
            field = {"type": "string", "pattern": pattern}
            versions[f"pattern:{index}"] = {"schema": {"openAPIV3Schema": {"properties": {"field": field}}}}
        for name, patch in versions.items():
            if self.step(name, "POST", self.collection, self.with_version(patch), dryRun="All")["code"] == 201:
                self.step(f"protobuf-{name}", "POST", self.collection, self.with_version(patch), PROTOBUF, dryRun="All")

    def published(self):
        for step, path, keys in (("v2", "/openapi/v2", ["definitions"]),
                                 ("v3", "/openapi/v3/apis/example.com/v1", ["components", "schemas"])):
            schemas = self.client.wait(path, lambda r: r["code"] == 200 and "v1.Gadget" in str(r["body"]))["body"]
            for key in keys:
                schemas = schemas[key]
            for kind in ("Widget", "Gadget"):
                self.steps[f"openapi-{step}:{kind}"] = {"body": without_common_fields(schemas[f"com.example.v1.{kind}"])}

    def run(self):
        spec = self.object["spec"]
        path = f"{self.collection}/{self.object['metadata']['name']}"
        objects = f"/apis/{spec['group']}/v1/{spec['names']['plural']}"
        held = {"apiVersion": f"{spec['group']}/v1", "kind": spec["names"]["kind"],
                "metadata": {"name": "held", "finalizers": ["example.com/hold"]}}
        self.step("get-absent", "GET", path)
        self.published()
        self.validation()
        self.step("install", "POST", self.collection, self.object)
        self.step("create-again", "POST", self.collection, self.object)
        self.steps["get"] = await_established(self.client, self.object["metadata"]["name"])
        self.step("get-table", "GET", path, accept=TABLE)
        self.step("update-no-version", "PUT", path, self.object)
        for name, patch in self.sample["updates"].items():
            self.step(f"update:{name}", "PATCH", path, patch, MERGE_PATCH, dryRun="All")
        self.step("apply", "PATCH", path, self.object, APPLY_PATCH, fieldManager="applier")
        self.client.wait(objects, lambda response: response["code"] == 200)
        self.step("create-object", "POST", objects, held)
        self.step("delete", "DELETE", path)
        self.steps["get-held"] = self.client.wait(f"{objects}/held", lambda r: "deletionTimestamp" in r["body"]["metadata"])
        self.step("create-late-object", "POST", objects, merged(held, {"metadata": {"name": "late"}}))
        self.step("release", "PATCH", f"{objects}/held", {"metadata": {"finalizers": None}}, MERGE_PATCH)["body"] = None
        self.await_deletion("deleted", path)
        self.await_deletion("unserved", objects)
        return self.steps
