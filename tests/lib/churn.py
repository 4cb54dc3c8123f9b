"""Creates, changes and deletes objects at a steady rate through the agents' Unix sockets, for tests/release/soak.

    churn.py SOCKET...

The number of live objects is constant. Runs until it is terminated, and prints its counters every ten seconds.
"""
import http.client
import itertools
import json
import socket
import sys
import threading
import time

CORE = "/api/v1/namespaces/default"
APPS = "/apis/apps/v1/namespaces/default"
BATCH = "/apis/batch/v1/namespaces/default"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
WATCHED = [f"{CORE}/{name}" for name in ("pods", "configmaps", "secrets", "services", "events")] + [
    f"{APPS}/deployments", f"{APPS}/replicasets", f"{BATCH}/jobs", LEASES]
sockets = sys.argv[1:]
next_socket = itertools.cycle(sockets)
counters = dict.fromkeys(("writes", "reads", "failed", "jobs", "rollouts", "watch events"), 0)


def send(path_of_socket, method, path, body=None):
    connection = http.client.HTTPConnection("shoal")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.settimeout(90)
    connection.sock.connect(path_of_socket)
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    connection.request(method, path, body and json.dumps(body), {"Content-Type": content_type, "Connection": "close"})
    return connection.getresponse()


def call(method, path, body=None):
    """Sends a request to the next agent. A failure is only counted, because an overloaded host causes some."""
    try:
        with send(next(next_socket), method, path, body) as response:
            text = response.read()
    except (OSError, http.client.HTTPException):
        counters["failed"] += 1
        return None
    counters["failed" if response.status >= 300 else "reads" if method == "GET" else "writes"] += 1
    return text if response.status < 300 else None


def watch(path_of_socket, path):
    url = f"{path}?watch=true&allowWatchBookmarks=true&timeoutSeconds=60"
    while True:
        try:
            with send(path_of_socket, "GET", url) as response:
                for _ in response:
                    counters["watch events"] += 1
        except (OSError, http.client.HTTPException):
            time.sleep(1)


def named(kind, name, version="v1", **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": {"name": name}}, **fields}


def replace_oldest(path, document, prefix, turn, count):
    """Creates an object with a name that was never used, and deletes the one from `count` turns ago."""
    call("POST", path, document)
    if turn >= count:
        call("DELETE", f"{path}/{prefix}-{turn - count}?propagationPolicy=Background")


def update_config_map(turn):
    path, name = f"{CORE}/configmaps", f"updated-{turn % 10}"
    data = {"turn": str(turn), "padding": "x" * 500}
    if turn < 10:
        call("POST", path, named("ConfigMap", name, data=data))
    else:
        call("PATCH", f"{path}/{name}", {"data": data})


def fresh_config_map(turn):
    document = named("ConfigMap", f"fresh-{turn}", data={"padding": "x" * 500})
    replace_oldest(f"{CORE}/configmaps", document, "fresh", turn, 10)


def reused_secret(turn):
    name = f"reused-{turn % 5}"
    if turn % 10 < 5:
        call("POST", f"{CORE}/secrets", named("Secret", name, stringData={"turn": str(turn)}))
    else:
        call("DELETE", f"{CORE}/secrets/{name}")


def fresh_service(turn):
    document = named("Service", f"service-{turn}", spec={"selector": {"app": "web"}, "ports": [{"port": 80}]})
    replace_oldest(f"{CORE}/services", document, "service", turn, 2)


def renew_lease(turn):
    spec = {"holderIdentity": f"holder-{turn}"}
    if turn == 0:
        call("POST", LEASES, named("Lease", "leader", "coordination.k8s.io/v1", spec=spec))
    else:
        call("PATCH", f"{LEASES}/leader", {"spec": spec})


def fresh_job(turn):
    container = {"name": "main", "image": "shoal.example/busybox:1", "command": ["echo", str(turn)]}
    spec = {"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}}
    replace_oldest(f"{BATCH}/jobs", named("Job", f"job-{turn}", "batch/v1", spec=spec), "job", turn, 4)
    counters["jobs"] += 1


def report_event(turn):
    """Creates an Event and leaves it to expire. Every other one is in a namespace that nobody watches."""
    namespace = ("default", "kube-system")[turn % 2]
    subject = {"kind": "ConfigMap", "namespace": namespace, "name": "subject"}
    call("POST", f"/api/v1/namespaces/{namespace}/events", named("Event", f"event-{turn}", involvedObject=subject))


def roll_out(turn):
    workload = "statefulsets/members" if turn % 4 == 3 else "deployments/web"
    call("PATCH", f"{APPS}/{workload}", {"spec": {"template": {"metadata": {"labels": {"turn": str(turn)}}}}})
    counters["rollouts"] += 1


def read(_):
    call("GET", "/metrics")
    pods = json.loads(call("GET", f"{CORE}/pods?labelSelector=app%3Dweb") or '{"items": []}')
    for pod in pods["items"][:1]:
        call("GET", f"{CORE}/pods/{pod['metadata']['name']}/log")


def report(_):
    print(", ".join(f"{count} {name}" for name, count in counters.items()), flush=True)


def repeat(action, period):
    """Calls the action with 0, 1, 2 and so on. A slow call causes no burst afterward."""
    for turn in itertools.count():
        began = time.monotonic()
        action(turn)
        time.sleep(max(0, began + period - time.monotonic()))


# Each action, and the seconds between its turns.
ACTIONS = {update_config_map: 0.5, fresh_config_map: 1, reused_secret: 2, renew_lease: 5, fresh_service: 30,
           fresh_job: 15, report_event: 0.4, roll_out: 45, read: 10}

for watched, path_of_socket in zip(WATCHED + WATCHED[:1] * 2, itertools.cycle(sockets)):
    threading.Thread(target=watch, args=(path_of_socket, watched), daemon=True).start()
for action_and_period in ACTIONS.items():
    threading.Thread(target=repeat, args=action_and_period, daemon=True).start()
repeat(report, 10)
