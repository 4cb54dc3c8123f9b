"""The requests for each subresource. A subresource that Shoal serves must have an entry in SCENARIOS."""
from client import APPLY_PATCH, MERGE_PATCH, PROTOBUF, STRATEGIC_PATCH


def status(scenario, name):
    path = f"{scenario.path}/{name}"
    scenario.step(f"{name}-get", "GET", path)
    scenario.step(f"{name}-get-absent", "GET", f"{scenario.collection}/absent/{name}")
    scenario.update(f"{name}-update", path, {})
    scenario.update(f"{name}-update-protobuf", path, {}, PROTOBUF)
    scenario.step(f"{name}-patch", "PATCH", path, {"status": scenario.sample.get("status", {})}, MERGE_PATCH, dryRun="All")
    scenario.step(f"{name}-delete", "DELETE", path)


def scale(scenario, name):
    path = f"{scenario.path}/{name}"
    scenario.step("scale-get", "GET", path)
    scenario.step("scale-get-absent", "GET", f"{scenario.collection}/absent/{name}")
    scenario.step("scale-negative", "PATCH", path, {"spec": {"replicas": -1}}, MERGE_PATCH)
    scenario.step("scale-stale", "PATCH", path, {"metadata": {"resourceVersion": "1"}}, MERGE_PATCH)
    scenario.step("scale-patch", "PATCH", path, {"spec": {"replicas": 2}}, MERGE_PATCH, dryRun="All")
    # Not a dry run, which would change kube-apiserver's cached copy of the object and thereby the next step.
    scenario.update("scale-update", path, {"spec": {"replicas": 1}})
    scenario.update("scale-update-protobuf", path, {"spec": {"replicas": 0}}, PROTOBUF)


def resize(scenario, name):
    def main(**resources):
        return {"containers": [{"name": "main", "resources": resources}]}

    def patch(step, spec, pod="sized", **metadata):
        scenario.step(f"resize-{step}", "PATCH", f"{scenario.collection}/{pod}/{name}", {"metadata": metadata, "spec": spec},
                      STRATEGIC_PATCH)

    def create(pod, **spec):
        document = scenario.named(pod)
        sized = {"image": "a:1", "resources": {"requests": {"cpu": "1", "memory": "1Mi"}, "limits": {"cpu": "2"}}}
        document["spec"] = {**document["spec"], "containers": [{"name": "main", **sized}], **spec, "initContainers": [
            {"name": "init", **sized}, {"name": "sidecar", "restartPolicy": "Always", **sized}]}
        scenario.step(f"resize-create-{pod}", "POST", scenario.collection, document)
        scenario.settle(f"{scenario.collection}/{pod}")

    path = f"{scenario.collection}/sized/{name}"
    create("sized")
    create("whole", resources={"limits": {"cpu": "8"}})
    patch("request", main(requests={"cpu": "1500m"}))
    patch("new-limit", main(limits={"memory": "1Gi"}))
    patch("sidecar", {"initContainers": [{"name": "sidecar", "resources": {"limits": {"cpu": "3"}}}]})
    patch("policy", {"containers": [{"name": "main", "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]}]})
    patch("other-fields", {"hostname": "other"}, labels={"dropped": "yes"})
    patch("above-limit", main(requests={"cpu": "3"}))
    patch("removal", main(limits={"cpu": None}))
    patch("storage", main(requests={"ephemeral-storage": "1Mi"}))
    patch("init", {"initContainers": [{"name": "init", "resources": {"limits": {"cpu": "3"}}}]})
    patch("new-container", {"containers": [{"name": "other", "image": "a:1"}]})
    patch("stale", main(requests={"cpu": "1"}), resourceVersion="1")
    patch("qos", main(requests={"cpu": "1"}), pod="sample")
    patch("pod-level", main(requests={"cpu": "500m"}), pod="whole")
    patch("absent", {}, pod="absent")
    scenario.step("resize-apply", "PATCH", path, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "sized"},
                                                  "spec": main(limits={"cpu": "4"})}, APPLY_PATCH, fieldManager="a", force="true")
    updated_pod = {"spec": {"activeDeadlineSeconds": 5}}
    scenario.update("resize-update", path, updated_pod)
    scenario.update("resize-update-protobuf", path, updated_pod, PROTOBUF)
    scenario.step("resize-get", "GET", path)
    for pod in ("sized", "whole"):
        scenario.client.call("DELETE", f"{scenario.collection}/{pod}")


def posted(api_version, kind, **fields):
    """Returns the scenario of a subresource that only accepts a POST."""
    def run(scenario, name):
        def body(object_name):
            return {"apiVersion": api_version, "kind": kind, "metadata": {"name": object_name}, **fields}
        path = f"{scenario.path}/{name}"
        scenario.step(f"{name}-create", "POST", path, body("sample"), dryRun="All")
        scenario.step(f"{name}-create-absent", "POST", f"{scenario.collection}/absent/{name}", body("absent"))
        scenario.step(f"{name}-get", "GET", path)
    return run


def updated(scenario, name):
    scenario.update(f"{name}-update", f"{scenario.path}/{name}", {})
    scenario.step(f"{name}-get", "GET", f"{scenario.path}/{name}")


def streamed(scenario, name):
    """The reference has no kubelet, so only the errors are comparable."""
    scenario.step(f"{name}-get-absent", "GET", f"{scenario.collection}/absent/{name}")


SCENARIOS = {
    "approval": updated,
    "attach": streamed,
    "binding": posted("v1", "Binding", target={"kind": "Node", "name": "m1"}),
    "ephemeralcontainers": updated,
    "eviction": posted("policy/v1", "Eviction"),
    "exec": streamed,
    "finalize": updated,
    "log": streamed,
    "portforward": streamed,
    "proxy": streamed,
    "resize": resize,
    "scale": scale,
    "status": status,
    "token": posted("authentication.k8s.io/v1", "TokenRequest", spec={"audiences": ["a"], "expirationSeconds": 3600}),
}
