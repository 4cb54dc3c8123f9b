"""Small requests that ask for much work: patches, expansions, and products of two limits.

The schema cannot generate these. Each may be accepted or rejected; no agent may crash or stall.
"""
import time

from objects import IMAGE

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
RUNS = "/apis/shoal.dev/v1/namespaces/default/pipelineruns"
SETS = "/apis/apps/v1/namespaces/default/statefulsets"
LABELS = {"app": "amplifier"}
LARGE = {"requests": {"cpu": "900m"}}


def template(container=None, annotations=None, **spec):
    return {"metadata": {"labels": LABELS, "annotations": annotations or {}},
            "spec": {"terminationGracePeriodSeconds": 0, **spec,
                     "containers": [{"name": "main", "image": IMAGE, **(container or {})}]}}


def workload(replicas, *arguments, **spec):
    return {"spec": {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": template(*arguments, **spec)}}


def variables(count, prefix="v"):
    return [{"name": f"{prefix}{i}"} for i in range(count)]


def containers(*items):
    return {"spec": {"template": {"spec": {"containers": list(items)}}}}


def patches():
    env = "/spec/template/spec/containers/0/env"
    deep = {}
    for _ in range(50):
        deep = {"a": deep}
    strategic, json_patch, apply = "strategic-merge-patch+json", "json-patch+json", "apply-patch+yaml"
    yield "a long list", strategic, containers({"name": "main", "env": variables(60000, "w")})
    yield "another list", strategic, containers({"name": "main", "env": variables(1500, "w")})
    yield "one container many times", strategic, containers(*[{"name": "main", "env": variables(1)}] * 64)
    yield "a reversed list", strategic, containers({"name": "main", "$setElementOrder/env": variables(1500)[::-1] * 19})
    yield "many deletions", strategic, containers({"name": "main", "$deleteFromPrimitiveList/env": ["x"] * 59000})
    yield "a million values", "merge-patch+json", b'{"x":[' + b"{}," * 1000000 + b"0]}"
    yield "deep nesting", "merge-patch+json", b'{"x":' + b"[" * 2000 + b"]" * 2000 + b"}"
    yield "unknown fields", "merge-patch+json", containers({f"imagePullPolicy{i}": 1 for i in range(59000)})
    yield "copies of copies", json_patch, [{"op": "copy", "from": "/spec", "path": f"/spec/x{i}"} for i in range(100)]
    yield "many moves", json_patch, [{"op": "move", "from": env, "path": "/x"},
                                     {"op": "move", "from": "/x", "path": env}] * 5000
    yield "ever deeper moves", json_patch, [{"op": "add", "path": "/x", "value": {}}] + [
        {"op": "add", "path": "/y", "value": deep}, {"op": "move", "from": "/x", "path": "/y" + "/a" * 50},
        {"op": "move", "from": "/y", "path": "/x"}] * 400
    yield "a root that is a list", json_patch, [{"op": "replace", "path": "", "value": []}]
    yield "many managers", "merge-patch+json", {"metadata": {"managedFields": [
        {"manager": f"m{i}", "operation": "Update", "fieldsV1": {f"f:{i}": {}}} for i in range(11000)]}}
    yield "applying a long list", apply, containers({"name": "main", "env": variables(29000, "w")})
    yield "applying a reversed list", apply, containers({"name": "main", "env": variables(1500)[::-1]})
    yield "aliases", apply, ("a0: &a0 [x, x]\n" + "".join(
        f"a{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(40))).encode()


def steps(count, container, **step):
    return [{"name": f"s{i}", "template": template({**container, "resources": LARGE}), **step} for i in range(count)]


def creations():
    doubling = [{"name": "v0", "value": "x" * 100}] + [{"name": f"v{i + 1}", "value": f"$(v{i})$(v{i})"} for i in range(10)]
    big = [{"name": "p", "value": "x" * 100000}]
    grid = '[{"name": "p", "values": ["%s"]}]' % ("x" * 200000)
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchExpressions": [
        {"key": "app", "operator": "NotIn", "values": [f"x{i}" for i in range(22)]}]}}
    yield "unclosed references", DEPLOYMENTS, workload(1, {"args": ["$(" * 65000] * 7})
    yield "a large variable many times", DEPLOYMENTS, workload(1, {"env": doubling, "args": ["$(v10)" * 20000] * 7})
    yield "a repeated prefix", DEPLOYMENTS, workload(1, {"securityContext": {"capabilities": {"add": ["CAP_" * 1000] * 64}}})
    yield "replicas times ports", DEPLOYMENTS, workload(
        100000, {"ports": [{"containerPort": 2000 + i, "hostPort": 2000 + i} for i in range(1000)]})
    yield "replicas times affinity", DEPLOYMENTS, workload(
        100000, {"resources": LARGE}, affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term] * 32}})
    yield "replicas times claims", DEPLOYMENTS, workload(100000, {"resources": LARGE}, volumes=[
        {"name": f"v{i}", "persistentVolumeClaim": {"claimName": "thing"}} for i in range(64)])
    yield "replicas times bytes", DEPLOYMENTS, workload(100000, {"resources": LARGE, "args": ["x" * 120000] * 7})
    yield "volumes times files", DEPLOYMENTS, workload(
        1, {"volumeMounts": [{"name": f"v{i}", "mountPath": f"/v{i}"} for i in range(512)]},
        volumes=[{"name": f"v{i}", "configMap": {"name": "many"}} for i in range(512)])
    yield "sources times variables", DEPLOYMENTS, workload(
        1, {"envFrom": [{"prefix": f"p{i}", "configMapRef": {"name": "many"}} for i in range(64)]})
    yield "members times a large claim", SETS, {"spec": {
        **workload(20, {"resources": LARGE})["spec"], "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
        "volumeClaimTemplates": [{"metadata": {"name": "c", "annotations": {"a": "x" * 250000}}, "spec": claim}]}}
    yield "a grid annotation", JOBS, {"spec": {"completionMode": "Indexed", "completions": 1, "template": template(
        {"args": ["$(params.p)" * 10000] * 5}, {"shoal.dev/grid": grid}, restartPolicy="Never")}}
    yield "a parameter many times", RUNS, {"spec": {"parameters": big, "steps": steps(1, {"args": ["$(params.p)" * 4000]})}}
    yield "a parameter in many steps", RUNS, {"spec": {"parameters": big, "steps": steps(100, {"args": ["$(params.p)"] * 2})}}
    yield "a parameter in conditions", RUNS, {"spec": {"parameters": big, "steps": steps(10, {}, when="$(params.p)" * 350 + "==1")}}
    yield "variables in many steps", RUNS, {"spec": {"steps": steps(100, {"env": doubling, "args": ["$(v10)"] * 7})}}


def crowds():
    """Objects that are cheap alone. A change of nodes or pods makes the agents reconsider all of them at once."""
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchExpressions": [
        {"key": "app", "operator": "NotIn", "values": [f"x{i}" for i in range(22)]}]}}
    yield "many workloads with many replicas", workload(100000, nodeName="nowhere")
    yield "many workloads with long rules", workload(
        1, affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term] * 32}})


def select_large_objects(cluster, pause_s, count):
    """A budget or an owner that selects many objects needs their labels, but not their specs."""
    large = workload(0, {"args": [""] * 30000}, nodeName="nowhere")["spec"]
    pods, sets = "/api/v1/namespaces/default/pods", DEPLOYMENTS.replace("deployments", "replicasets")
    budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
    for cluster.doing, url, spec, selector_url, selector in [
        ("a budget of large Pods", pods, large["template"]["spec"], budgets, {"spec": {"selector": large["selector"]}}),
        ("a ReplicaSet beside large Pods", pods, large["template"]["spec"], sets, {"spec": {
            "replicas": 0, "selector": {"matchLabels": {"app": "other"}}, "template": {**template(), "metadata": {"labels": {"app": "other"}}}}}),
        ("a Deployment of large ReplicaSets", sets, large, DEPLOYMENTS, workload(0)),
    ]:
        objects = [(url, f"large-{number}", {"spec": spec}) for number in range(count if url == pods else count // 8)]
        for at, name, body in [*objects, (selector_url, "selector", selector)]:
            status, text = cluster.call("POST", at, {"metadata": {"name": name, "labels": LABELS}, **body})
            if status != 201:
                cluster.fail(f"{status}: {text[:300]}")
        time.sleep(pause_s)
        for at, name, _ in [(selector_url, "selector", selector), *objects]:
            cluster.call("DELETE", f"{at}/{name}")
        cluster.check()


def run(cluster, pause_s, crowd_size):
    target = DEPLOYMENTS + "/amplifier"
    cluster.call("POST", DEPLOYMENTS, {"metadata": {"name": "amplifier"}, **workload(0, {"env": variables(1500)})})
    for cluster.doing, kind, body in patches():
        cluster.patch(target + "?fieldManager=test&force=true&dryRun=All", kind, body)
        cluster.check()
    cluster.doing = "a manager whose name is not UTF-8"
    cluster.patch(target + "?fieldManager=%ff", "merge-patch+json", {"metadata": {"labels": {"a": "b"}}})
    cluster.call("DELETE", target)
    for number, (cluster.doing, url, body) in enumerate(creations()):
        name = f"amplifier-{number}"
        if cluster.call("POST", url, {"metadata": {"name": name}, **body})[0] == 201:
            time.sleep(pause_s)  # there is nothing to wait for: what matters is that nothing happens
            cluster.call("GET", "/api/v1/namespaces/default/pods")
            cluster.call("GET", f"{url}/{name}")
            cluster.call("DELETE", f"{url}/{name}")
        cluster.check()
    for cluster.doing, body in crowds():
        for number in range(crowd_size):
            cluster.call("POST", DEPLOYMENTS, {"metadata": {"name": f"crowd-{number}", "labels": LABELS}, **body})
        for value in ("true", None):
            cluster.patch("/api/v1/nodes/" + cluster.agents[0].name, "merge-patch+json", {"metadata": {"labels": {"a": value}}})
            time.sleep(pause_s)
        cluster.call("DELETE", DEPLOYMENTS + "?labelSelector=app%3Damplifier")
        cluster.check()
    select_large_objects(cluster, pause_s, crowd_size)
