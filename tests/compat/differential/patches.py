"""JSON patches: every operation at every kind of location. All are dry runs."""
import http.client
import itertools

from client import JSON_PATCH

NAME = "json-patch"
CONTAINER = "/spec/template/spec/containers/0"
LABELS = {"app": "a", "a/b": "c"}
DEPLOYMENT = {
    "metadata": {"name": "a", "labels": LABELS},
    "spec": {"replicas": 0, "selector": {"matchLabels": {"app": "a"}},
             "template": {"metadata": {"labels": {"app": "a"}},
                          "spec": {"containers": [{"name": "a", "image": "a:1", "command": ["a", "b"]}]}}}}
# The locations of strings: present, missing, below something that is missing or no container, and oddly spelled.
POINTERS = [f"/metadata/labels/{key}" for key in ("app", "absent", "a~1b", "a~b", "app/below")]
POINTERS += [f"{CONTAINER}/command/{index}" for index in ("0", "2", "3", "-", "-1", "-2", "-3", "-4", "01", "+1", "-0", "1.0", "x", "")]
POINTERS += [f"{CONTAINER}/args/0", f"{CONTAINER}/args/-", f"{CONTAINER}/workingDir", "/spec/template/spec/containers/-1/image",
             "/metadata/annotations/a/b", "x/metadata/labels/app", "metadata", ""]
# Patches that depend on how the server presents the object to them.
PATCHES = {
    "unset-list": [{"op": "replace", "path": f"{CONTAINER}/args", "value": ["a"]}],
    "unset-bool": [{"op": "replace", "path": "/spec/paused", "value": True}],
    "empty-list": [{"op": "replace", "path": "/metadata/finalizers", "value": []}],
    "null-list": [{"op": "replace", "path": f"{CONTAINER}/command", "value": None}],
    "empty-object": [{"op": "add", "path": f"{CONTAINER}/resources/limits", "value": {"cpu": "1"}}],
    "default-object": [{"op": "add", "path": "/spec/template/spec/securityContext/runAsUser", "value": 1}],
    "default-value": [{"op": "test", "path": "/spec/template/spec/dnsPolicy", "value": "ClusterFirst"}],
    "remove-default": [{"op": "remove", "path": "/spec/strategy/rollingUpdate"}],
    "zero": [{"op": "test", "path": "/spec/replicas", "value": 0}],
    "fraction": [{"op": "test", "path": "/spec/replicas", "value": 0.0}],
    "generation": [{"op": "test", "path": "/metadata/generation", "value": 1}],
    "status": [{"op": "add", "path": "/status/replicas", "value": 7}],
    "managed-fields": [{"op": "remove", "path": "/metadata/managedFields/0"}],
    "object": [{"op": "test", "path": "/metadata/labels", "value": dict(reversed(LABELS.items()))}],
    "into-itself": [{"op": "move", "from": "/metadata/labels", "path": "/metadata/labels/a"}],
    "onto-itself": [{"op": "move", "from": "/metadata/labels", "path": "/metadata/labels"}],
    "further-member": [{"op": "remove", "path": "/metadata/labels/app", "value": 7, "other": 7}],
    "uppercase": [{"op": "Remove", "path": "/metadata/labels/app"}],
    "no-operation": [{"path": "/metadata/labels/app"}],
    "no-path": [{"op": "remove"}],
    "no-from": [{"op": "copy", "path": "/metadata/labels/app"}],
    "wrong-type": [{"op": "replace", "path": "/spec/replicas", "value": "a"}],
    "unknown-field": [{"op": "replace", "path": "/spec/surplus", "value": "a"}],
    "nothing": [],
    "not-a-list": {"op": "remove", "path": "/metadata/labels/app"},
    "not-objects": [7],
    "too-many": [{"op": "test", "path": "/kind", "value": "Deployment"}] * 10001,
}


def operations(pointer):
    for name, value in itertools.product(("add", "replace", "test"), ("b", None)):
        yield f"{name}-{value}", {"op": name, "path": pointer, "value": value}
    for name in "add", "test", "remove":
        yield name, {"op": name, "path": pointer}
    for name in "copy", "move":
        yield f"{name}-from", {"op": name, "from": pointer, "path": "/spec/template/spec/hostname"}
        yield f"{name}-to", {"op": name, "from": "/spec/template/spec/containers/0/command/1", "path": pointer}


def transcript(client, _resources):
    collection = f"/apis/apps/v1/namespaces/{NAME}/deployments"
    client.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAME}})
    client.call("POST", collection, DEPLOYMENT)
    client.wait(f"{collection}/a", lambda response: "NewReplicaSetAvailable" in str(response["body"]))

    def send(patch):
        try:
            response = client.call("PATCH", f"{collection}/a", patch, JSON_PATCH, dryRun="All")
        except http.client.RemoteDisconnected:
            client.connection.close()
            return {"code": "panic"}
        if response["code"] != 200:
            return {"code": response["code"]}
        return {"code": 200, "labels": response["body"]["metadata"].get("labels"), "spec": response["body"]["spec"]}
    steps = {f"{name}:{pointer}": send([operation]) for pointer in POINTERS for name, operation in operations(pointer)}
    return {**steps, **{name: send(patch) for name, patch in PATCHES.items()}}
