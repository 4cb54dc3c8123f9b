"""Roles and bindings that make authorization expensive. They may reach a limit, but no agent may crash or stall."""
import itertools

from amplifiers import template
from cluster import RBAC, REVIEWS, User

PODS = "/api/v1/namespaces/default/pods"
PROBE = [{"kind": "User", "name": "probe"}, {"kind": "Group", "name": "system:authenticated"}]


def words(prefix, count):
    return [f"{prefix}{i}" for i in range(count)]


def role(name, rules):
    return "roles", {"metadata": {"name": name}, "rules": rules}


def binding(name, role_name, subjects):
    return "rolebindings", {"metadata": {"name": name}, "subjects": subjects,
                            "roleRef": {"kind": "Role", "name": role_name}}


def cases(count):
    """Yields a description and objects. Every rule matches the probe's requests in all but its last list."""
    near_miss = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "resourceNames": words("n", 20)}
    watcher = role("watcher", [{"verbs": ["watch"], "apiGroups": [""], "resources": ["limitranges"]}])
    last = [watcher, binding("zz", "watcher", PROBE[:1])]
    accounts = [{"kind": "ServiceAccount", "name": name, "namespace": "kube-system"} for name in words("a", 998)]
    yield "bindings times rules", last + [role("big", [near_miss] * 1000)] + [
        binding(name, "big", PROBE) for name in words("b", count)]
    yield "many roles", itertools.chain(last, *(
        [role(name, [near_miss] * (2400 // count)), binding(name, name, PROBE)] for name in words("r", count)))
    yield "bindings times subjects", last + [binding(name, "missing", accounts + PROBE) for name in words("b", count // 8)]


def probe(cluster, user):
    attributes = {"namespace": "default", "verb": "get", "resource": "pods", "name": "x"}
    cluster.send(user, "GET", PODS + "/x")
    cluster.send(user, "GET", "/shoal/v1/session")
    cluster.send(user, "POST", REVIEWS + "/selfsubjectrulesreviews", {"spec": {"namespace": "default"}})
    cluster.send(cluster.tenant, "POST", REVIEWS + "/namespaces/default/localsubjectaccessreviews",
                 {"spec": {"user": "probe", "resourceAttributes": attributes}})
    cluster.call("POST", PODS + "?dryRun=All", {"metadata": {"name": "probe"}, "spec": template()["spec"]})
    for rule in ({"verbs": words("v", 1000), "apiGroups": [""] * 1000, "resources": ["pods/status"] * 1000},
                 {"verbs": ["update"] * 1000, "apiGroups": ["example.com"] * 1000, "resources": ["x" * 4000] * 100}):
        cluster.call("POST", RBAC + "/roles?dryRun=All", role("escalation", [rule])[1])


def run(cluster, full):
    user = cluster.new_user("probe")
    for cluster.doing, objects in cases(2100 if full else 60):
        stored = []
        for plural, body in objects:
            status, text = cluster.send(cluster.tenant, "POST", f"{RBAC}/{plural}", body)
            if status == 201:
                stored.append(f"{RBAC}/{plural}/{body['metadata']['name']}")
            elif "are limited to" not in text:
                cluster.fail(f"{status}: {text[:300]}")
        probe(cluster, user)
        watches = [User(cluster.address, "") for _ in range(350 if full else 10)]  # each change checks them again
        for watch in watches:
            watch.request("GET", "/api/v1/namespaces/default/limitranges?watch=true", headers=user.headers)
            watch.response = watch.getresponse()
            if watch.response.status != 200:
                cluster.fail("a watch was rejected")
        cluster.patch(RBAC + "/roles/watcher", "merge-patch+json", {"metadata": {"labels": {"a": "b"}}})
        for watch in watches:
            watch.response.close()
            watch.close()
        for url in reversed(stored):
            cluster.call("DELETE", url)
        cluster.check()
