"""Inputs that the schemas of the kinds do not list: the bodies of subresources, and annotations that Shoal parses."""
import re

import extremes
from amplifiers import template
from documents import merged

PODS = "/api/v1/namespaces/default/pods"
SERVICES = "/api/v1/namespaces/default/services"
POOLS = "/apis/shoal.dev/v1/addresspools"
SIZES = {"requests": {"cpu": "5m", "memory": "4Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}}
SHARED = {"metallb.io/allow-shared-ip": "key", "metallb.io/loadBalancerIPs": "192.0.2.200"}


def each_extreme(cluster, what, document, full):
    """Yields the extremes of the document's fields, and checks the agents afterwards."""
    for path, label, extreme in extremes.documents(document, document, lambda _: [64, 4000], full, set()):
        cluster.doing = f"{what}: {path} ({label})"
        yield extreme
    cluster.check()


def resize(cluster, full):
    """Resizes a running pod. After each extreme, the node must still be able to return to the first size."""
    policy = [{"resourceName": "cpu", "restartPolicy": "NotRequired"}]
    body = {"spec": {"containers": [{"name": "main", "resources": SIZES, "resizePolicy": policy}]}}
    url = PODS + "/resized"

    def is_resized():
        pod = cluster.get(url)
        return (pod["status"].get("observedGeneration") == pod["metadata"]["generation"] and "PodResize" not in str(pod["status"]) and
                [status.get("resources") for status in pod["status"].get("containerStatuses", [])] == [SIZES])

    cluster.doing = "pods/resize"
    cluster.call("POST", PODS, {"metadata": {"name": "resized"}, "spec": template(body["spec"]["containers"][0])["spec"]})
    cluster.wait("the pod", is_resized)
    for extreme in each_extreme(cluster, "pods/resize", body, full):
        if cluster.patch(url + "/resize", "merge-patch+json", extreme)[0] == 200:
            status, text = cluster.patch(url + "/resize", "merge-patch+json", body)
            if status != 200:
                cluster.fail(f"the first size was rejected: {text[:300]}")
            cluster.wait("the first size", is_resized)
    if cluster.get(url)["metadata"]["generation"] < 10:
        cluster.fail("few resizes were accepted")
    cluster.call("DELETE", url)


def annotations(cluster):
    def balancer(name, port, keys):
        return {"metadata": {"name": name, "annotations": keys}, "spec": {"type": "LoadBalancer", "ports": [{"port": port}]}}

    cluster.call("POST", POOLS, {"metadata": {"name": "shared"}, "spec": {"addresses": ["192.0.2.200"], "autoAssign": False}})
    cluster.call("POST", SERVICES, balancer("first", 1001, SHARED))
    pod = {"metadata": {"name": "annotated"}, "spec": template(nodeName="nowhere")["spec"]}
    sharer = balancer("annotated", 1002, {"metallb.io/allow-shared-ip": "key"})
    for url, document, key, value in [
            *((SERVICES, sharer, key, value) for key, value in SHARED.items()),
            (SERVICES, sharer, "metallb.universe.tf/allow-shared-ip", "key"),
            (SERVICES, sharer, "metallb.universe.tf/loadBalancerIPs", "192.0.2.200"),
            (SERVICES, sharer, "kube-vip.io/loadbalancerIPs", "192.0.2.200"),
            (SERVICES, sharer, "service.beta.kubernetes.io/load-balancer-source-ranges", "198.18.0.0/24"),
            (PODS, pod, "container.apparmor.security.beta.kubernetes.io/main", "localhost/a")]:
        stored_count = 0
        for extreme in each_extreme(cluster, "annotation", {key: value}, True):
            stored_count += cluster.call("POST", url, merged(document, {"metadata": {"annotations": extreme}}))[0] == 201
            cluster.call("DELETE", url + "/annotated")
            cluster.wait("the deletion", lambda url=url: cluster.call("GET", url + "/annotated")[0] == 404)
        if stored_count == 0:
            cluster.fail("no value was stored")
    cluster.call("DELETE", SERVICES + "/first")
    cluster.call("DELETE", POOLS + "/shared")


def run(cluster, full, pattern):
    if re.search(pattern, "resize"):
        resize(cluster, full)
    if re.search(pattern, "annotations"):
        annotations(cluster)
