"""Prints the median CPU time, in ms, that an agent spends on each kind of request: cost_bench.py SOCKET PID PODS TRIALS"""
import http.client
import json
import socket
import statistics
import sys
import time

SOCKET, (PID, PODS, TRIALS) = sys.argv[1], map(int, sys.argv[2:])
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
POD_LIST = "/api/v1/namespaces/default/pods"


def call(method, path, body=None):
    agent = http.client.HTTPConnection("shoal")
    agent.sock = socket.socket(socket.AF_UNIX)
    agent.sock.connect(SOCKET)
    media_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    agent.request(method, path, body and json.dumps(body, separators=(",", ":")), {"Content-Type": media_type})
    response = agent.getresponse()
    text = response.read()
    agent.close()
    assert response.status < 300, text[:300]
    return text


def deployment(name, replicas, args=()):
    container = {"name": "web", "image": "shoal.example/web:1", "args": args}
    return {"metadata": {"name": name}, "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {
        "metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}}}


def large(version):
    return deployment("large", 0, [f"{version % 100:02}{i}" for i in range(30000)])


def measure(what, request):
    clock, costs = ~PID << 3 | 2, []  # clock_getcpuclockid(3)
    for trial in range(1, TRIALS + 1):
        before = time.clock_gettime(clock)
        request(trial)
        time.sleep(0.1)  # Controllers and the disk may work after the response.
        costs.append(time.clock_gettime(clock) - before)
    print(f"{statistics.median(costs) * 1000:.2f}\t{what}", flush=True)


call("POST", DEPLOYMENTS, large(0))
measure("label change, 289 KB", lambda n: call("PATCH", DEPLOYMENTS + "/large", {"metadata": {"labels": {"trial": str(n)}}}))
measure("template change, 289 KB", lambda n: call("PATCH", DEPLOYMENTS + "/large", large(n)))
call("DELETE", DEPLOYMENTS + "/large")
for index in range(PODS):
    call("POST", DEPLOYMENTS, deployment(f"web-{index}", 1))
deadline = time.monotonic() + 120
while call("GET", POD_LIST).count(b'"ready":true') < PODS:
    assert time.monotonic() < deadline, "the pods are not Ready"
    time.sleep(1)
measure(f"repeated list of {PODS} pods", lambda _: call("GET", POD_LIST))
