"""Sends requests, or prints their audit records without the values that must differ. See tests/release/audit."""
import glob
import http.client
import json
import re
import ssl
import sys
import time

AGENT = "audit-comparison/"
SECRETS = "/api/v1/namespaces/default/secrets"
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
PODS = "/api/v1/namespaces/default/pods"
AS_NOBODY = {"Impersonate-User": "nobody"}
CONFIGMAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "v"}}
REQUESTS = [
    ("POST", SECRETS, {"metadata": {"name": "vault"}, "stringData": {"word": "canary"}}, {}),
    ("GET", SECRETS + "/vault", None, {}),
    ("GET", SECRETS + "/absent", None, {}),
    ("GET", "/api/v1/secrets?limit=5", None, {}),
    ("GET", SECRETS + "?fieldSelector=metadata.name%3Dvault", None, {}),
    ("GET", SECRETS + "?watch=true&timeoutSeconds=1", None, {}),
    ("GET", SECRETS + "/vault", None, AS_NOBODY),
    ("GET", SECRETS + "?watch=true", None, AS_NOBODY),
    ("GET", SECRETS + "/vault", None, {"Authorization": "Bearer wrong"}),
    ("POST", CONFIGMAPS, CONFIGMAP, {}),
    ("POST", CONFIGMAPS, CONFIGMAP, {}),
    ("POST", CONFIGMAPS, CONFIGMAP, AS_NOBODY),
    ("PATCH", CONFIGMAPS + "/a", {"data": {"k": "w"}}, {"Content-Type": "application/merge-patch+json"}),
    ("PUT", CONFIGMAPS + "/a", CONFIGMAP, {}),
    ("GET", CONFIGMAPS + "/hidden", None, {}),
    ("DELETE", CONFIGMAPS + "/a", None, {}),
    ("DELETE", CONFIGMAPS + "?labelSelector=a%3Db", None, {}),
    ("POST", ROLES, {"metadata": {"name": "empty"}}, {}),
    ("GET", "/api/v1/namespaces/default", None, {}),
    ("POST", PODS + "/absent/exec?command=id&stdout=true", None, AS_NOBODY),
    ("GET", PODS + "/absent/log", None, {}),
    ("GET", "/apis/apps/v1", None, {}),
    ("GET", "/livez", None, {}),
    ("GET", "/metrics", None, AS_NOBODY),
    ("GET", "/version", None, {"Authorization": None}),
    ("GET", "/version", None, {}),
]


def send(host, token):
    for number, (method, path, body, extra) in enumerate(REQUESTS):
        headers = {"Authorization": f"Bearer {token}", "User-Agent": f"{AGENT}{number:02}",
                   "Content-Type": "application/json", **extra}
        connection = http.client.HTTPSConnection(host, 6443, context=ssl._create_unverified_context(), timeout=60)
        connection.request(method, path, body and json.dumps(body), {k: v for k, v in headers.items() if v})
        connection.getresponse().read()
        connection.close()


def normalize(record):
    for name in "requestReceivedTimestamp", "stageTimestamp":
        assert re.fullmatch(r"[-\d]{10}T[:\d]{8}\.\d{6}Z", record.pop(name))
    assert re.fullmatch(r"[-\da-f]{36}", record.pop("auditID"))
    # An administrator's groups, the text of errors and the other annotations are each server's own.
    record["user"] = record["user"].get("username")
    if "impersonatedUser" in record:
        record["impersonatedUser"] = record["impersonatedUser"]["username"]
    if "responseStatus" in record:
        record["responseStatus"] = [record["responseStatus"].get(name) for name in ("code", "status", "reason")]
    record["annotations"] = record.get("annotations", {}).get("authorization.k8s.io/decision")
    for name in "requestObject", "responseObject":
        if name in record:
            record[name] = [record[name].get("kind"), record[name].get("data")]
    return json.dumps(record, sort_keys=True)


def read(pattern):
    for _ in range(600):
        lines = [line for path in sorted(glob.glob(pattern)) for line in open(path) if AGENT in line and line.endswith("\n")]
        records = sorted(map(json.loads, lines), key=lambda record: record["userAgent"])
        if records and records[-1]["userAgent"] == f"{AGENT}{len(REQUESTS) - 1}" and "responseStatus" in records[-1]:
            print("\n".join(map(normalize, records)))
            return
        time.sleep(0.1)
    sys.exit("the last request has no record")


{"send": send, "read": read}[sys.argv[1]](*sys.argv[2:])
