"""Sends writes through admission webhooks. Each step records the response, and the reviews that the webhooks received."""
import base64
import json
import re
import time

from client import APPLY_PATCH, JSON, JSON_PATCH, MERGE_PATCH, SETTLE_S
from documents import merged
from webhook_server import WebhookServer

NAME = "admission"
NAMESPACE = "test-admission"
CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/{}webhookconfigurations"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONFIGMAPS = f"{CORE}/configmaps"
WIDGETS = f"/apis/admission.example.com/{{}}/namespaces/{NAMESPACE}/widgets"
EVERYTHING = {"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"], "scope": "Namespaced"}
ONLY_CONFIGMAPS = {**EVERYTHING, "resources": ["configmaps"]}
POD_SPEC = {"containers": [{"name": "a", "image": "a:1"}]}
TEMPLATE = {"metadata": {"labels": {"app": "a"}}, "spec": POD_SPEC}
WIDGET_SCHEMA = {"openAPIV3Schema": {"type": "object", "properties": {
    "spec": {"type": "object", "properties": {"size": {"type": "integer", "default": 1}, "color": {"type": "string"}}},
    "status": {"type": "object", "properties": {"size": {"type": "integer"}}}}}}
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.admission.example.com"},
    "spec": {"group": "admission.example.com", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"}, "versions": [
        {"name": name, "served": True, "storage": name == "v1", "schema": WIDGET_SCHEMA,
         "subresources": {"status": {}, "scale": {"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size"}}}
        for name in ("v1", "v2")]}}
# For each kind: its collection, its type and its fields.
OBJECTS = {
    "configmap": (CONFIGMAPS, "v1", "ConfigMap", {"data": {"a": "1"}}),
    "secret": (f"{CORE}/secrets", "v1", "Secret", {"stringData": {"a": "1"}}),
    "service": (f"{CORE}/services", "v1", "Service", {"spec": {"ports": [{"port": 80}]}}),
    "pod": (f"{CORE}/pods", "v1", "Pod", {"spec": {**POD_SPEC, "schedulerName": "absent"}}),
    "statefulset": (f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets", "apps/v1", "StatefulSet",
                    {"spec": {"replicas": 0, "selector": {"matchLabels": {"app": "a"}}, "template": TEMPLATE}}),
    "lease": (f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases", "coordination.k8s.io/v1", "Lease", {"spec": {}}),
    "widget": (WIDGETS.format("v2"), "admission.example.com/v2", "Widget", {"spec": {"color": "red"}}),
}


def patched(*operations):
    return {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(operations).encode()).decode()}


def add(path, value):
    return {"op": "add", "path": path, "value": value}


def annotate(request):
    has_metadata = request["operation"] in ("CREATE", "UPDATE") and "subResource" not in request
    return patched(add("/metadata/annotations", {"mutated": request["operation"]})) if has_metadata else {}


def append(letter):
    return lambda request: patched(add("/data/order", request["object"]["data"]["order"] + letter))


def base_version(review):
    return (review["request"].get("oldObject") or {}).get("metadata", {}).get("resourceVersion")


def deny(**status):
    return {"allowed": False, "status": status}


class AdmissionScenario:
    """`peer` is an address that determines where the webhooks listen."""

    def __init__(self, client, peer):
        self.client, self.server = client, WebhookServer(peer)
        self.steps, self.reviews, self.configurations_count = {}, [], 0

    def webhook(self, name, respond, rule=ONLY_CONFIGMAPS, code=200, **fields):
        """`respond` holds the members of the response, or is a function from the request to them."""
        def handle(review):
            self.reviews.append({"webhook": name, **review})
            members = respond(review["request"]) if callable(respond) else respond
            return code, {"apiVersion": review["apiVersion"], "kind": review["kind"],
                          "response": {"uid": review["request"]["uid"], "allowed": True, **members}}
        return {"name": f"{name}.example.com", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"],
                "clientConfig": self.server.client_config(f"/{self.configurations_count}/{name}", handle),
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": NAMESPACE}}, **fields}

    def configure(self, mutating=(), validating=()):
        """Replaces both configurations, and waits until a marker in each of them is in effect."""
        self.configurations_count += 1
        for kind, webhooks in (("mutating", mutating), ("validating", validating)):
            label, path = {"marker": f"{kind}-{self.configurations_count}"}, CONFIGURATIONS.format(kind)
            marker = self.webhook("marker", deny(message="marker"), {**EVERYTHING, "resources": ["podtemplates"]},
                                  objectSelector={"matchLabels": label})
            self.client.call("DELETE", f"{path}/{NAME}")
            assert self.client.call("POST", path, {"metadata": {"name": NAME}, "webhooks": [marker, *webhooks]})["code"] == 201
            probe, deadline = {"metadata": {"name": "marker", "labels": label}, "template": TEMPLATE}, time.monotonic() + SETTLE_S
            while self.client.call("POST", f"{CORE}/podtemplates", probe, dryRun="All")["code"] != 400:
                assert time.monotonic() < deadline, f"the {kind} webhooks have no effect"
                time.sleep(0.05)

    def step(self, name, method, path, body=None, content_type=JSON, exact=False, **options):
        """With `exact`, the message of an error is compared too."""
        assert name not in self.steps, name
        self.reviews.clear()
        response = self.client.call(method, path, body, content_type, **options)
        parts = path.partition(f"/namespaces/{NAMESPACE}/")[2].split("/") + ["", ""]
        # Controllers write too. kube-apiserver repeats a review after a conflict, and for the second step of a deletion.
        own = [review for review in self.reviews if (parts[0], parts[2]) ==
               (review["request"]["requestResource"]["resource"], review["request"].get("requestSubResource", ""))]
        if method != "DELETE":  # The first attempt of kube-apiserver may start from an outdated object in its cache.
            own = [review for review in own if base_version(review) == base_version(own[-1])]
        response["reviews"] = {review["webhook"]: review for review in reversed(own)}
        if response["code"] == 201 and "validating" in response["reviews"]:  # The comparison masks UIDs.
            uids = [body.get("metadata", {}).get("uid") for body in (response["body"], response["reviews"]["validating"]["request"]["object"])]
            response["has_reviewed_uid"] = uids[0] == uids[1]
        if exact:
            response["message"] = re.sub(r"https://[^/]+/\d+", "", response["body"].get("message", ""))
        self.steps[name] = response
        return response

    def create(self, name, exact=True, metadata=None, **options):
        self.step(name, "POST", CONFIGMAPS, {"metadata": {"name": "a", **(metadata or {})}, "data": {"order": "-"}}, exact=exact,
                  dryRun="All", **options)

    def writes(self, kind, collection, api_version, type_name, fields):
        def named(**metadata):
            return {"apiVersion": api_version, "kind": type_name, "metadata": {"labels": {"app": "a"}, **metadata}, **fields}
        path = f"{collection}/a"
        self.step(f"{kind}-create-generated", "POST", collection, named(generateName="generated-"), dryRun="All")
        self.step(f"{kind}-create", "POST", collection, named(name="a"), fieldValidation="Strict")
        if kind == "statefulset":
            self.client.wait(path, lambda response: "observedGeneration" in response["body"]["status"])
        self.step(f"{kind}-update", "PUT", path, merged(self.client.get(path)["body"], {"metadata": {"labels": {"b": "1"}}}))
        self.step(f"{kind}-patch", "PATCH", path, {"metadata": {"labels": {"c": "1"}}}, MERGE_PATCH, fieldManager="differential")
        self.step(f"{kind}-apply", "PATCH", path, named(name="a", labels={"d": "1"}), APPLY_PATCH, fieldManager="applier")
        self.step(f"{kind}-apply-create", "PATCH", f"{collection}/b", named(name="b"), APPLY_PATCH, fieldManager="applier")
        self.step(f"{kind}-patch-absent", "PATCH", f"{collection}/absent", {}, MERGE_PATCH)
        self.step(f"{kind}-delete-absent", "DELETE", f"{collection}/absent")
        self.step(f"{kind}-delete", "DELETE", path, {"propagationPolicy": "Background", "dryRun": ["All"]})["body"] = None
        self.step(f"{kind}-deletecollection", "DELETE", collection, fieldSelector="metadata.name=b")["body"] = None

    def subresources(self):
        pod, widget = f"{CORE}/pods/a", WIDGETS.format("v2") + "/a"
        self.step("scale", "PATCH", OBJECTS["statefulset"][0] + "/a/scale", {"spec": {"replicas": 1}}, MERGE_PATCH, dryRun="All")
        self.step("widget-scale", "PATCH", f"{widget}/scale", {"spec": {"replicas": 2}}, MERGE_PATCH)
        self.step("scale-apply", "PATCH", OBJECTS["statefulset"][0] + "/a/scale",
                  {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "a"}, "spec": {"replicas": 3}},
                  APPLY_PATCH, fieldManager="applier", force="true", dryRun="All")
        self.step("widget-status", "PATCH", f"{widget}/status", {"status": {"size": 2}}, MERGE_PATCH)
        self.step("token", "POST", f"{CORE}/serviceaccounts/default/token", {"spec": {"audiences": ["a"], "expirationSeconds": 600}})
        self.step("eviction", "POST", f"{pod}/eviction",
                  {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "a"}}, dryRun="All")
        self.step("binding", "POST", f"{pod}/binding", {"metadata": {"name": "a"}, "target": {"name": "m1"}}, dryRun="All")
        self.configure(validating=[self.webhook("deny", deny(), {**EVERYTHING, "operations": ["CONNECT"]})])
        self.step("exec", "POST", f"{pod}/exec", exact=True, command="date", container="a", stdout="true")
        self.step("attach", "POST", f"{pod}/attach", exact=True, stdin="true")
        self.step("portforward", "POST", f"{pod}/portforward", exact=True, ports="80")
        self.step("proxy", "GET", f"{pod}/proxy/a/b", exact=True)

    def responses(self):
        exact = {
            "deny": deny(), "deny-reason": deny(reason="Why"), "deny-success": deny(code=200, status="Success", message="no"),
            "deny-invalid": deny(code=422, reason="Invalid", message="no", details={"causes": [{"field": "a", "reason": "B"}]}),
            "warnings": {"warnings": ["one", 'two "2"', "one"]}, "deny-warning": {**deny(code=403), "warnings": ["one"]},
            "patch-only": {"patch": patched()["patch"]}, "type-only": {"patchType": "JSONPatch"}, "empty-patch": patched(),
            "other-type": {**patched(add("/data/b", "1")), "patchType": "Other"}, "name": patched(add("/metadata/name", "b")),
            "namespace": patched(add("/metadata/namespace", "default")), "unknown-field": patched(add("/surplus", 1)),
        }
        inexact = {
            "wrong-uid": {"uid": "other"}, "absent-path": patched({"op": "remove", "path": "/absent"}),
            "wrong-type": patched(add("/data/b", 1)), "kind": patched(add("/kind", "Secret")),
            "invalid": patched(add("/metadata/labels", {"a": "not valid"})),
        }
        cases = {**exact, **inexact}
        self.configure([self.webhook(name, members, objectSelector={"matchLabels": {"case": name}}) for name, members in cases.items()],
                       [self.webhook("patch", patched(add("/data/b", "1")), objectSelector={"matchLabels": {"case": "validating"}})])
        for name in (*cases, "validating"):
            self.create(f"response-{name}", name not in inexact, {"labels": {"case": name}}, fieldValidation="Strict")

    def failures(self):
        def slow(_):
            time.sleep(2)
            return deny()
        for policy in ("Fail", "Ignore"):
            cases = {"slow": {"respond": slow, "timeoutSeconds": 1}, "broken": {"respond": {}, "code": 500},
                     "condition": {"respond": deny(), "matchConditions": [{"name": "a", "expression": "object.absent == 1"}]}}
            self.configure(validating=[self.webhook(name, failurePolicy=policy, objectSelector={"matchLabels": {"case": name}}, **case)
                                       for name, case in cases.items()])
            for name in cases:
                self.create(f"{policy}-{name}", name != "broken", {"labels": {"case": name}})

    def order(self):
        again = {"reinvocationPolicy": "IfNeeded"}
        self.configure([self.webhook("a", append("a"), **again), self.webhook("b", append("b")),
                        self.webhook("c", append("c"), admissionReviewVersions=["v9", "v1beta1", "v1"], **again),
                        self.webhook("d", append("d"), matchConditions=[{"name": "a", "expression": "request.name == 'other'"}])])
        self.create("reinvocation")
        self.step("unknown-field", "POST", CONFIGMAPS, {"metadata": {"name": "a"}, "data": {"order": "-"}, "surplus": 1}, dryRun="All")
        self.step("unknown-field-strict", "POST", CONFIGMAPS, {"metadata": {"name": "a"}, "surplus": 1}, fieldValidation="Strict")
        self.step("absent-namespace", "POST", "/api/v1/namespaces/absent/configmaps", {"metadata": {"name": "a"}})
        self.step("stale", "PATCH", f"{CONFIGMAPS}/a", [add("/metadata/resourceVersion", "1"), add("/data/order", "-")],
                  JSON_PATCH)["reviews"] = None

    def versions(self):
        rule = {**EVERYTHING, "operations": ["CREATE"], "apiVersions": ["v1"], "resources": ["widgets", "horizontalpodautoscalers"]}
        self.configure([self.webhook("equivalent", annotate, rule), self.webhook("exact", deny(), rule, matchPolicy="Exact"),
                        self.webhook("sidecar", patched(add("/spec/initContainers", [{"name": "b", "image": "b"}])),
                                     {**rule, "resources": ["pods"]})],
                       [self.webhook("validating", {}, {**rule, "resources": [*rule["resources"], "pods"]})])
        self.step("version-widget", "POST", WIDGETS.format("v2"), {"apiVersion": "admission.example.com/v2", "kind": "Widget",
                                                                 "metadata": {"name": "c"}, "spec": {}}, dryRun="All")
        self.step("version-autoscaler", "POST", f"/apis/autoscaling/v2/namespaces/{NAMESPACE}/horizontalpodautoscalers",
                  {"metadata": {"name": "a"}, "spec": {"maxReplicas": 2, "scaleTargetRef": {
                      "apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}}}, dryRun="All")
        self.step("pod-sidecar", "POST", f"{CORE}/pods", {"metadata": {"name": "c"}, "spec": POD_SPEC}, dryRun="All")

    def run(self):
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        self.client.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self.client.call("POST", definitions, DEFINITION)
        for path in (f"{CORE}/serviceaccounts/default", WIDGETS.format("v2")):
            self.client.wait(path, lambda response: response["code"] == 200)
        self.configure([self.webhook("mutating", annotate, EVERYTHING)], [self.webhook("validating", {}, EVERYTHING)])
        for kind, description in OBJECTS.items():
            self.writes(kind, *description)
        for part in (self.subresources, self.responses, self.failures, self.order, self.versions):
            part()
        for kind in ("mutating", "validating"):
            self.client.call("DELETE", f"{CONFIGURATIONS.format(kind)}/{NAME}")
        self.client.call("DELETE", f"{definitions}/{DEFINITION['metadata']['name']}")
        return self.steps
