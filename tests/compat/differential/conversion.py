"""Tests conversion webhooks, and the versions in which objects are stored."""
import copy

from client import APPLY_PATCH, JSON, JSON_PATCH, MERGE_PATCH
from definitions import COLLECTION, await_established
from documents import merged
from scenario import METADATA_LIST, TABLE
from webhook_server import WebhookServer

NAME = "conversion"
GROUP = "conversion.example.org"
# Version v1 has spec.address, "HOST:PORT". Version v2 has spec.host and spec.port. These fields only change their names.
RENAMED = (("spec", "size", "replicas"), ("status", "state", "phase"), ("status", "size", "replicas"))
# What the webhook does to its response if an object has this value in spec.fault.
FAULTS = {
    "fails": lambda response, _: response.update(result={"status": "Failure", "message": "no"}),
    "uid": lambda response, _: response.update(uid="other"),
    "count": lambda response, item: response["convertedObjects"].append(item),
    "version": lambda _, item: item.update(apiVersion=f"{GROUP}/v3"),
    "kind": lambda _, item: item.update(kind="Other"),
    "name": lambda _, item: item["metadata"].update(name="other"),
    "object-uid": lambda _, item: item["metadata"].update(uid="other"),
    "no-metadata": lambda _, item: item.pop("metadata"),
    "bad-label": lambda _, item: item["metadata"].update(labels={"a b": "c"}),
    "label": lambda _, item: item["metadata"].update(labels={"a": "b"}, annotations={"c": "d"}),
    "finalizer": lambda _, item: item["metadata"].update(finalizers=["example.com/hold"], generation=99),
    "surplus": lambda _, item: item["spec"].update(surplus=1),
}


def convert(review):
    """The webhook."""
    request = review["request"]
    response = {"uid": request["uid"], "result": {"status": "Success"},
                "convertedObjects": copy.deepcopy(request["objects"])}
    for item in list(response["convertedObjects"]):
        item["apiVersion"] = request["desiredAPIVersion"]
        spec, is_upgrade = item.get("spec", {}), item["apiVersion"].endswith("v2")
        if "address" in spec:
            spec["host"], _, spec["port"] = spec.pop("address").partition(":")
        elif "host" in spec or "port" in spec:
            spec["address"] = f"{spec.pop('host', '')}:{spec.pop('port', '')}"
        for parent, *names in RENAMED:
            if names[not is_upgrade] in item.get(parent, {}):
                item[parent][names[is_upgrade]] = item[parent].pop(names[not is_upgrade])
        if spec.get("fault") in FAULTS:
            FAULTS[spec["fault"]](response, item)
    return {"apiVersion": review["apiVersion"], "kind": "ConversionReview", "response": response}


def version(name, texts, count, state, is_storage):
    text, number = {"type": "string"}, {"type": "integer"}
    spec = {**dict.fromkeys((*texts, "fault"), text), count: number}
    return {"name": name, "served": True, "storage": is_storage,
            "selectableFields": [{"jsonPath": f".spec.{texts[0]}"}],
            "additionalPrinterColumns": [{"name": "Where", "type": "string", "jsonPath": f".spec.{texts[0]}"}],
            "subresources": {"status": {}, "scale": {"specReplicasPath": f".spec.{count}",
                                                     "statusReplicasPath": f".status.{count}"}},
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                "spec": {"type": "object", "properties": spec},
                "status": {"type": "object", "properties": {state: text, count: number}}}}}}


def versions(storage):
    return [version("v1", ("address",), "size", "state", storage == "v1"),
            version("v2", ("host", "port"), "replicas", "phase", storage == "v2")]


class ConversionScenario:
    def __init__(self, client, client_config, review_version):
        self.client, self.client_config, self.review_version = client, client_config, review_version
        self.steps = {}
        self.kind = self.plural = self.definition = self.v1 = self.v2 = None

    def step(self, name, method, path, body=None, content_type=JSON, **options):
        assert name not in self.steps, name
        self.steps[name] = self.client.call(method, path, body, content_type, **options)
        return self.steps[name]

    def object(self, path, name, **fields):
        return {"apiVersion": f"{GROUP}/{path.split('/')[3]}", "kind": self.kind, "metadata": {"name": name}, **fields}

    def create(self, step, path, name, **spec):
        return self.step(step, "POST", path, self.object(path, name, spec=spec))

    def apply(self, step, path, manager, subresource="", force="false", **fields):
        self.step(step, "PATCH", f"{path}/applied{subresource}", self.object(path, "applied", **fields), APPLY_PATCH,
                  fieldManager=manager, force=force)

    def redefine(self, step, patch, subresource=""):
        """The address of the webhook differs between runs, so only the stored versions are kept."""
        response = self.step(step, "PATCH", self.definition + subresource, patch, MERGE_PATCH)
        if response["code"] == 200:
            response["body"] = response["body"]["status"]["storedVersions"]

    def install(self, prefix):
        self.kind = prefix + self.review_version
        self.plural = f"{self.kind.lower()}s"
        self.definition = f"{COLLECTION}/{self.plural}.{GROUP}"
        self.v1, self.v2 = (f"/apis/{GROUP}/{name}/namespaces/default/{self.plural}" for name in ("v1", "v2"))
        webhook = {"clientConfig": self.client_config, "conversionReviewVersions": ["v7", self.review_version]}
        self.client.call("POST", COLLECTION, {
            "metadata": {"name": f"{self.plural}.{GROUP}"},
            "spec": {"group": GROUP, "scope": "Namespaced", "names": {"plural": self.plural, "kind": self.kind},
                     "versions": versions("v1"), "conversion": {"strategy": "Webhook", "webhook": webhook}}})
        await_established(self.client, f"{self.plural}.{GROUP}")
        self.client.wait(self.v2, lambda response: response["code"] == 200)

    def writes(self):
        path = f"{self.v2}/a"
        # Without a version, kube-apiserver waits for its cache to catch up with etcd, and may give up.
        events = self.client.watch(self.v2, fieldSelector="metadata.name=a",
                                   resourceVersion=self.client.get(self.v2)["body"]["metadata"]["resourceVersion"])
        self.create("create", self.v2, "a", host="h", port="1", replicas=1)
        self.step("get-storage", "GET", f"{self.v1}/a")
        self.step("update", "PUT", path, merged(self.step("get", "GET", path)["body"], {"spec": {"port": "2"}}))
        self.step("patch", "PATCH", path, [{"op": "replace", "path": "/spec/host", "value": "g"}], JSON_PATCH)
        self.step("patch-dry-run", "PATCH", path, {"spec": {"host": "dry"}}, MERGE_PATCH, dryRun="All")
        self.step("patch-storage", "PATCH", f"{self.v1}/a", {"spec": {"address": "f:2"}}, MERGE_PATCH)
        self.step("status", "PATCH", f"{path}/status", {"status": {"phase": "up", "replicas": 4}}, MERGE_PATCH)
        self.step("status-storage", "GET", f"{self.v1}/a/status")
        self.step("scale", "PATCH", f"{path}/scale", {"spec": {"replicas": 5}}, MERGE_PATCH)
        self.step("scale-get", "GET", f"{path}/scale")
        self.step("table", "GET", path, accept=TABLE)
        self.step("delete", "DELETE", path)
        self.steps["watch"] = events("DELETED")

    def applies(self):
        self.apply("apply", self.v1, "applier", spec={"address": "h:1", "size": 1})
        self.apply("apply-conflict", self.v2, "differential", spec={"host": "g"})
        self.apply("apply-shared", self.v2, "differential", spec={"replicas": 1})
        self.apply("apply-released", self.v1, "applier", spec={"address": "h:1"})
        self.apply("apply-upgraded", self.v2, "applier", spec={"host": "h", "port": "1"})
        self.apply("apply-pruned", self.v1, "differential", spec={"fault": "none"})
        self.apply("apply-forced", self.v1, "differential", force="true", spec={"address": "g:1"})
        self.apply("apply-status", self.v1, "applier", "/status", status={"state": "up"})
        self.apply("apply-status-conflict", self.v2, "differential", "/status", status={"phase": "down"})
        self.client.call("DELETE", f"{self.v1}/applied")

    def migration(self):
        for name in "bcd":
            self.create(f"create-{name}", self.v1, name, address=f"{name}:1")
        self.step("status-c", "PATCH", f"{self.v1}/c/status", {"status": {"state": "up"}}, MERGE_PATCH)
        self.redefine("store-v2", {"spec": {"versions": versions("v2")}})
        self.await_storage()
        self.create("create-e", self.v2, "e", host="b", port="2")
        for name, path in (("v1", self.v1), ("v2", self.v2)):
            self.step(f"list-{name}", "GET", path)
        self.step("list-selected", "GET", self.v2, fieldSelector="spec.host=b")
        self.step("list-other-field", "GET", self.v2, fieldSelector="spec.address=b:1")
        self.step("list-table", "GET", self.v2, accept=TABLE)
        self.step("list-metadata", "GET", self.v2, accept=METADATA_LIST)
        token = self.step("list-page", "GET", self.v2, limit=3)["body"]["metadata"].pop("continue")
        self.step("list-next-page", "GET", self.v2, **{"limit": 3, "continue": token})
        self.step("delete-selected", "DELETE", self.v2, fieldSelector="spec.host=b")
        self.redefine("remove-stored", {"spec": {"versions": versions("v2")[1:]}})
        for name in "cd":
            self.step(f"migrate-{name}", "PATCH", f"{self.v2}/{name}", {}, MERGE_PATCH)
        for name, stored in (("none", []), ("old", ["v1"]), ("unknown", ["v2", "v3"]), ("new", ["v2"])):
            self.redefine(f"stored-{name}", {"status": {"storedVersions": stored}}, "/status")
        self.redefine("remove", {"spec": {"versions": versions("v2")[1:]}})
        self.client.wait(self.v1, lambda response: response["code"] == 404)
        self.steps["list-migrated"] = self.client.wait(self.v2, lambda response: response["code"] == 200)

    def await_storage(self):
        """kube-apiserver takes a moment. Until then it converts a new object, and the webhook adds a label."""
        for _ in range(100):
            created = self.client.call("POST", self.v2, self.object(self.v2, "probe", spec={"fault": "label"}))
            self.client.call("DELETE", f"{self.v2}/probe")
            if created["code"] == 201 and "labels" not in created["body"]["metadata"]:
                break
        self.client.wait(self.v2, lambda response: response["code"] == 200 and not any(
            item["metadata"]["name"] == "probe" for item in response["body"]["items"]))

    def defaults(self):
        """An object gets the defaults of the version in which it is written or stored, and of no other."""
        changed = versions("v1")
        for item in changed:
            spec = item["schema"]["openAPIV3Schema"]["properties"]["spec"]
            spec["properties"][f"only{item['name']}"] = {"type": "string", "default": item["name"]}
        self.create("defaults-old", self.v1, "old", address="h:1")
        self.redefine("defaults-add", {"spec": {"versions": changed}})
        self.steps["defaults-stored"] = self.client.wait(f"{self.v1}/old", lambda r: "onlyv1" in r["body"].get("spec", {}))
        self.step("defaults-converted", "GET", f"{self.v2}/old")
        self.create("defaults-new", self.v2, "new", host="h")

    def faults(self):
        """These have a resource of their own, because an object that cannot be converted breaks kube-apiserver's watch cache."""
        for fault in FAULTS:
            self.create(f"fault:{fault}:create", self.v2, f"new-{fault}", host="h", fault=fault)
            self.client.call("POST", self.v1, self.object(self.v1, fault, spec={"fault": fault}))
            self.step(f"fault:{fault}:get", "GET", f"{self.v2}/{fault}")
            self.step(f"fault:{fault}:patch", "PATCH", f"{self.v2}/{fault}", {"spec": {"port": "1"}}, MERGE_PATCH)

    def run(self):
        self.install("Port")
        self.writes()
        if self.review_version == "v1":
            self.applies()
            self.migration()
        self.install("Default")
        self.defaults()
        self.install("Fault")
        self.faults()
        return self.steps


def transcript(client, peer):
    client_config = WebhookServer(peer).client_config("/convert", lambda review: (200, convert(review)))
    return {f"{review_version}:{step}": response for review_version in ("v1", "v1beta1")
            for step, response in ConversionScenario(client, client_config, review_version).run().items()}
