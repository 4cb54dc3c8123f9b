"""python_matrix.py DIRECTORY: tests the Kubernetes Python client with each manifest in the directory.

Creates, reads, lists, watches, patches, replaces and deletes objects and collections, rotating through the contexts of
the kubeconfig. Prints the operations that failed.
"""

import pathlib
import re
import sys
import time

import yaml
from kubernetes import client, config, watch

APIS = {"v1": client.CoreV1Api, "apps/v1": client.AppsV1Api, "batch/v1": client.BatchV1Api,
        "rbac.authorization.k8s.io/v1": client.RbacAuthorizationV1Api,
        "networking.k8s.io/v1": client.NetworkingV1Api, "policy/v1": client.PolicyV1Api}
NAMESPACE = "default"


class Calls:
    """The client's functions for one kind. Each call goes to a different agent."""

    def __init__(self, manifest, contexts):
        self.api = APIS[manifest["apiVersion"]]
        self.kind = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", manifest["kind"]).lower()
        self.contexts = contexts
        self.namespaced = hasattr(self.api, f"read_namespaced_{self.kind}")

    def function(self, verb):
        self.contexts.append(self.contexts.pop(0))
        api = self.api(api_client=config.new_client_from_config(context=self.contexts[0]))
        return getattr(api, f"{verb}_namespaced_{self.kind}" if self.namespaced else f"{verb}_{self.kind}")

    def __call__(self, verb, *arguments, **options):
        where = {"namespace": NAMESPACE} if self.namespaced else {}
        return self.function(verb)(*arguments, **where, **options)


def try_kind(manifest, contexts):
    call = Calls(manifest, contexts)
    name = manifest["metadata"]["name"]
    created = call("create", body=manifest)
    assert created.metadata.name == name, created
    try:
        call("create", body=manifest)
        raise AssertionError("it was created twice")
    except client.ApiException as error:
        assert error.status == 409, error
    call("patch", name, body={"metadata": {"labels": {"tier": "front"}}})
    found = call("read", name)
    assert found.metadata.labels["tier"] == "front", found.metadata
    listed = call("list", label_selector="tier=front").items
    assert [item.metadata.name for item in listed] == [name], listed
    found.metadata.annotations = {"note": "hello"}
    replaced = call("replace", name, body=found)
    assert replaced.metadata.annotations["note"] == "hello", replaced.metadata
    stale = found
    stale.metadata.annotations = {"note": "late"}
    try:
        call("replace", name, body=stale)
        raise AssertionError("a stale object replaced a newer one")
    except client.ApiException as error:
        assert error.status == 409, error
    seen = []
    where = {"namespace": NAMESPACE} if call.namespaced else {}
    for event in watch.Watch().stream(call.function("list"), timeout_seconds=10, label_selector="tier=front", **where):
        seen.append(event["type"])
        if event["type"] == "ADDED":
            call("delete", name)
        if event["type"] == "DELETED":
            break
    assert seen[0] == "ADDED" and seen[-1] == "DELETED", seen
    if call.namespaced and hasattr(call.api, f"delete_collection_namespaced_{call.kind}"):
        wait_gone(call, name)
        call("create", body=manifest)
        call("delete_collection", label_selector="app=thing")
        wait_gone(call, name)


def wait_gone(call, name):
    for _ in range(200):
        try:
            call("read", name)
        except client.ApiException as error:
            assert error.status == 404, error
            return
        time.sleep(0.1)
    raise AssertionError(f"{name} is still there")


def main():
    # Skip the context that covers all agents, because it needs a DNS name.
    contexts = [context["name"] for context in config.list_kube_config_contexts()[0]
                if re.fullmatch(r"m[0-9]+", context["name"])]
    failures = 0
    for file in sorted(pathlib.Path(sys.argv[1]).glob("*.yaml")):
        manifest = yaml.safe_load(file.read_text())
        if manifest["apiVersion"] not in APIS:
            print(f"left out: {file.stem}: this client is older")
            continue
        try:
            try_kind(manifest, contexts)
            print(f"ok: {file.stem}")
        except Exception as error:  # pylint: disable=broad-except
            failures += 1
            print(f"not ok: {file.stem}: {type(error).__name__}: {error}")
    return 1 if failures else 0


sys.exit(main())
