"""The requests that are sent for each resource. The same code runs against both servers."""
import json
import zlib

import subresources
from client import APPLY_PATCH, JSON, JSON_PATCH, MERGE_PATCH, PROTOBUF, STRATEGIC_PATCH
from documents import merged, mutations

NAME = "sample"
ABSENT_UID = "00000000-0000-4000-8000-000000000000"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
METADATA = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"
METADATA_LIST = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
# A controller may write between a read and the update that is based on it.
UPDATE_ATTEMPTS = 20


class Scenario:
    """Runs in a namespace of its own, and records each response in `steps`."""

    def __init__(self, client, schema, resource, sample):
        self.client, self.schema, self.resource, self.sample = client, schema, resource, sample
        self.steps = {}
        self.namespace = f"test-{zlib.crc32(resource.name.encode()):08x}"
        self.collection = resource.collection(self.namespace)
        self.path = f"{self.collection}/{NAME}"
        self.selector = f"test={self.namespace}"
        fields = json.loads(json.dumps(sample["object"]).replace("NAMESPACE", self.namespace))
        self.object = merged({"apiVersion": resource.api_version, "kind": resource.entry["kind"],
                              "metadata": {"name": NAME, "labels": {"test": self.namespace}}}, fields)

    def step(self, name, method, path, body=None, content_type=JSON, **options):
        assert name not in self.steps, name
        if content_type == PROTOBUF and self.sample.get("json_only"):
            content_type = JSON
        if content_type == PROTOBUF:
            body = self.schema.encode(body)
        self.steps[name] = self.client.call(method, path, body, content_type, **options)
        return self.steps[name]

    def named(self, name, **metadata):
        return merged(self.object, {"metadata": {"name": name, **metadata}})

    def update(self, name, path, patch, content_type=JSON, **options):
        """Reads the object, changes it and writes it back."""
        for _ in range(UPDATE_ATTEMPTS):
            self.steps.pop(name, None)
            current = self.client.get(path)
            document = merged((current if current["code"] == 200 else self.client.get(self.path))["body"], patch)
            if self.step(name, "PUT", path, document, content_type, **options)["code"] != 409:
                break

    def settle(self, path):
        """Waits until the controllers have seen the object, so that it contains the sample's `settled` text."""
        text = self.sample.get("settled", "")
        if "settled_in_shoal" in self.sample and self.client.get("/apis/shoal.dev")["code"] == 200:
            text = self.sample["settled_in_shoal"]
        return self.client.wait(path, lambda response: response["code"] != 200 or text in json.dumps(response["body"]))

    def await_deletion(self, name, path):
        self.steps[name] = {"code": self.client.wait(path, lambda response: response["code"] == 404)["code"]}

    def run(self):
        self.client.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace}})
        self.client.wait(f"/api/v1/namespaces/{self.namespace}/serviceaccounts/default", lambda r: r["code"] == 200)
        if self.resource.entry["verbs"] == ["create"]:
            self.object = merged(self.object, {"metadata": None})
            self.step("create", "POST", self.collection, self.object)
            self.step("create-protobuf", "POST", self.collection, self.object, PROTOBUF)
            self.variants()
            return self.steps
        self.absent()
        self.bad_creates()
        self.variants(dryRun="All")
        if self.create():
            for part in (self.reads, self.bad_updates, self.updates, self.patches, self.applies, self.parts, self.deletes,
                         self.lifecycle):
                part()
        return self.steps

    def absent(self):
        self.step("get-absent", "GET", self.path)
        self.step("list-empty", "GET", self.collection, labelSelector=self.selector)
        self.step("patch-absent", "PATCH", self.path, {}, MERGE_PATCH)
        self.step("update-absent", "PUT", self.path, self.object, dryRun="All")
        self.step("delete-absent", "DELETE", self.path)

    def bad_creates(self):
        bodies = {
            "no-name": self.named(None),
            "bad-name": self.named("Not/valid"),
            "uppercase-name": self.named("Sample"),
            "dotted-name": self.named("a.b"),
            "long-name": self.named("a" * 254),
            "bad-label": self.named(NAME, labels={"a": "not valid"}),
            "bad-annotation": self.named(NAME, annotations={"not valid": "a"}),
            "bad-finalizer": self.named(NAME, finalizers=["not valid"]),
            "bad-owner": self.named(NAME, ownerReferences=[{"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}]),
            "other-namespace": self.named(NAME, namespace="default"),
            "wrong-type": self.named(NAME, labels=["a"]),
            "wrong-kind": merged(self.object, {"kind": "Absent"}),
            "no-kind": merged(self.object, {"kind": None}),
            "malformed": b'{"metadata": ',
        }
        for name, body in bodies.items():
            self.step(f"create-{name}", "POST", self.collection, body, dryRun="All")
        self.step("create-bad-dry-run", "POST", self.collection, self.object, dryRun="Some")
        self.step("create-bad-media-type", "POST", self.collection, self.object, "text/plain", dryRun="All")
        if self.resource.entry["namespaced"]:
            self.step("create-absent-namespace", "POST", self.resource.collection("absent"), self.object)
        unknown = merged(self.object, {"surplus": 1})
        self.step("create-unknown-field", "POST", self.collection, unknown, dryRun="All")
        self.step("create-unknown-field-strict", "POST", self.collection, unknown, dryRun="All", fieldValidation="Strict")

    def variants(self, **options):
        for name, patch in self.sample.get("variants", {}).items():
            document = merged(self.object, patch)
            self.step(f"variant:{name}", "POST", self.collection, document, **options)
            if not self.sample.get("json_only"):
                self.step(f"variant-protobuf:{name}", "POST", self.collection, document, PROTOBUF, **options)
        for name in self.sample.get("mutate", []):
            for mutation, document in mutations(self.object, self.sample["variants"][name]):
                response = self.step(f"{name}:{mutation}", "POST", self.collection, document, **options)
                if response["code"] < 300:  # The variant itself already compares the body.
                    response["body"] = response["warnings"] = None

    def create(self):
        self.step("create-dry-run", "POST", self.collection, self.object, dryRun="All")
        self.step("create-generated-name", "POST", self.collection, self.named(None, generateName="generated-"), dryRun="All")
        if self.step("create", "POST", self.collection, self.object)["code"] != 201:
            return False
        self.step("create-again", "POST", self.collection, self.object)
        self.steps["get"] = self.settle(self.path)
        return True

    def reads(self):
        self.step("get-metadata", "GET", self.path, accept=METADATA)
        self.step("get-table", "GET", self.path, accept=TABLE)
        self.step("get-bad-accept", "GET", self.path, accept="text/html")
        self.step("get-protobuf", "GET", self.path, accept=f"{PROTOBUF},{JSON}")["body"] = None
        self.step("list", "GET", self.collection, labelSelector=self.selector)
        self.step("list-all-namespaces", "GET", self.resource.collection(None), labelSelector=self.selector)
        self.step("list-by-name", "GET", self.collection, fieldSelector=f"metadata.name={NAME}")
        self.step("list-metadata", "GET", self.collection, accept=METADATA_LIST, labelSelector=self.selector)
        self.step("list-table", "GET", self.collection, accept=TABLE, labelSelector=self.selector, includeObject="None")
        self.step("list-bad-label-selector", "GET", self.collection, labelSelector="a in b")
        self.step("list-bad-field-selector", "GET", self.collection, fieldSelector="spec.absent=1")
        self.step("list-bad-continue", "GET", self.collection, limit=1, **{"continue": "wrong"})
        self.step("list-bad-limit", "GET", self.collection, limit="many")
        self.step("post-to-object", "POST", self.path, self.object)
        self.step("put-to-collection", "PUT", self.collection, self.object)
        self.step("get-absent-subresource", "GET", f"{self.path}/absent")

    def bad_updates(self):
        current = self.client.get(self.path)["body"]
        self.step("update-stale", "PUT", self.path, merged(current, {"metadata": {"resourceVersion": "1"}}))
        self.step("update-other-uid", "PUT", self.path, merged(current, {"metadata": {"uid": ABSENT_UID}}))
        self.step("update-other-name", "PUT", self.path, merged(current, {"metadata": {"name": "other"}}))
        self.step("patch-stale", "PATCH", self.path, {"metadata": {"resourceVersion": "1"}}, MERGE_PATCH)
        self.step("patch-bad-label", "PATCH", self.path, {"metadata": {"labels": {"a": "not valid"}}}, MERGE_PATCH)
        self.step("patch-malformed", "PATCH", self.path, b"{", MERGE_PATCH)
        self.step("patch-bad-media-type", "PATCH", self.path, {}, JSON)
        self.step("patch-failed-test", "PATCH", self.path, [{"op": "test", "path": "/kind", "value": "a"}], JSON_PATCH)
        self.step("patch-absent-path", "PATCH", self.path, [{"op": "remove", "path": "/absent"}], JSON_PATCH)
        self.step("apply-no-manager", "PATCH", self.path, self.object, APPLY_PATCH)
        for name, patch in self.sample.get("updates", {}).items():
            self.step(f"update:{name}", "PATCH", self.path, patch, MERGE_PATCH, dryRun="All")

    def updates(self):
        self.update("update-unchanged", self.path, {})
        self.update("update-dry-run", self.path, self.sample["change"], dryRun="All")
        self.update("update", self.path, self.sample["change"])
        self.update("update-protobuf", self.path, {"metadata": {"labels": {"encoding": "protobuf"}}}, PROTOBUF)

    def patches(self):
        self.step("patch-dry-run", "PATCH", self.path, {"metadata": {"labels": {"a": "0"}}}, MERGE_PATCH, dryRun="All")
        self.step("patch-merge", "PATCH", self.path, {"metadata": {"labels": {"a": "1"}}}, MERGE_PATCH)
        self.step("patch-json", "PATCH", self.path, [{"op": "move", "from": "/metadata/labels/a", "path": "/metadata/labels/b"}],
                  JSON_PATCH)
        self.step("patch-strategic", "PATCH", self.path,
                  merged(self.sample.get("strategic", {}), {"metadata": {"annotations": {"note": "1"}}}), STRATEGIC_PATCH)

    def applies(self):
        def apply(name, labels, **options):
            document = {"apiVersion": self.object["apiVersion"], "kind": self.object["kind"],
                        "metadata": {"name": NAME, "labels": labels}}
            self.step(name, "PATCH", self.path, document, APPLY_PATCH, fieldManager="applier", **options)
        apply("apply", {"c": "1"})
        apply("apply-conflict", {"b": "2"})
        apply("apply-force", {"b": "2"}, force="true")
        self.step("apply-create", "PATCH", f"{self.collection}/applied", self.named("applied"), APPLY_PATCH,
                  fieldManager="applier")
        self.settle(f"{self.collection}/applied")

    def parts(self):
        for name in self.resource.subresources:
            subresources.SCENARIOS[name](self, name)

    def deletes(self):
        options = {"apiVersion": "v1", "kind": "DeleteOptions"}
        self.step("delete-other-uid", "DELETE", self.path, {**options, "preconditions": {"uid": ABSENT_UID}})
        self.step("delete-stale", "DELETE", self.path, {**options, "preconditions": {"resourceVersion": "1"}}, PROTOBUF)
        self.step("delete-bad-policy", "DELETE", self.path, {**options, "propagationPolicy": "Sideways"})
        self.step("delete-dry-run", "DELETE", self.path, {**options, "dryRun": ["All"], "propagationPolicy": "Background"})
        self.step("delete", "DELETE", self.path, {**options, "propagationPolicy": "Background"})
        self.await_deletion("deleted", self.path)
        self.step("deletecollection-dry-run", "DELETE", self.collection, labelSelector=self.selector, dryRun="All")
        self.step("deletecollection", "DELETE", self.collection, labelSelector=self.selector, propagationPolicy="Background")
        self.client.call("DELETE", f"{self.collection}/applied", propagationPolicy="Background")
        self.await_deletion("deleted-collection", f"{self.collection}/applied")

    def lifecycle(self):
        """Watches an object with a finalizer from its creation to its removal."""
        path = f"{self.collection}/watched"
        version = self.client.get(self.collection, labelSelector=self.selector)["body"]["metadata"].get("resourceVersion", "")
        read_until = self.client.watch(self.collection, fieldSelector="metadata.name=watched", resourceVersion=version)
        self.step("create-protobuf", "POST", self.collection, self.named("watched", finalizers=["example.com/hold"]), PROTOBUF)
        self.settle(path)
        self.step("delete-finalized", "DELETE", path, propagationPolicy="Background")
        self.step("patch-late-finalizer", "PATCH", path,
                  [{"op": "add", "path": "/metadata/finalizers/-", "value": "example.com/late"}], JSON_PATCH)
        self.step("patch-last-finalizer", "PATCH", path, {"metadata": {"finalizers": None}}, MERGE_PATCH)["body"] = None
        watched = read_until("DELETED")
        # Controllers add a varying number of MODIFIED events.
        events = watched.pop("events")
        self.steps["watch"] = {**watched, "types": " ".join(dict.fromkeys(event["type"] for event in events)),
                               "body": events[0].get("object") if events else None}
