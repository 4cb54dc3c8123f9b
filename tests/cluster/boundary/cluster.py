"""Talks to the agents of a test cluster, and notices when one crashes or stalls."""
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import sys
import time

import calibration
import figures

TENANT_URL = re.compile(r"/apis?/(?:([^/]+)/)?v[^/]+/namespaces/default/([^/?]+)")
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
REVIEWS = "/apis/authorization.k8s.io/v1"
WAIT_S = 120


class Client:
    headers, used_s = {}, 0

    def call(self, method, path, body=None, headers=None):
        if time.monotonic() > self.used_s + 2:  # the server closes idle connections
            self.close()
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body, separators=(",", ":")).encode()
        self.request(method, path, body, {"Content-Type": "application/json", **self.headers, **(headers or {})})
        response = self.getresponse()
        text = response.read().decode(errors="replace")
        self.used_s = time.monotonic()
        return response.status, text


class User(Client, http.client.HTTPSConnection):
    """A client of the API port."""

    def __init__(self, address, token):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        super().__init__(address, 6443, timeout=120, context=context)
        self.headers = {"Authorization": f"Bearer {token}"}


class Agent(Client, http.client.HTTPConnection):
    """Root on a node."""

    def __init__(self, name):
        super().__init__("shoal", timeout=120)
        pid = pathlib.Path(os.environ["MACHINES_DIR"], "machines", name, "pid").read_text().strip()
        self.name, self.path = name, f"/proc/{pid}/root/run/shoal/shoal.sock"

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)

    def longest_iteration_ms(self):
        """Returns the most CPU time that an iteration of the event loop took in the last 30 to 60 seconds."""
        return int(re.search(r"^shoal_net_event_loop_longest_cpu_us (\d+)", self.call("GET", "/metrics")[1], re.M)[1]) // 1000


class Cluster:
    def __init__(self, names, address, target_ms):
        self.target_ms = target_ms
        self.agents = [Agent(name) for name in names]
        self.last_ms = {}
        self.worst_ms = (0, target_ms)  # the iteration that was longest in relation to its calibrated target, and that target
        self.doing, self.failures = "starting", 0
        self.address, self.writable, self.tenant_requests = address, set(), 0
        self.patch("/api/v1/namespaces/default", "merge-patch+json",  # The samples include privileged pods.
                   {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}})
        self.tenant = self.new_user("tenant")
        self.call("POST", RBAC + "/rolebindings", {
            "metadata": {"name": "tenant"}, "roleRef": {"kind": "ClusterRole", "name": "admin"},
            "subjects": [{"kind": "User", "name": "tenant"}]})
        review = self.send(self.tenant, "POST", REVIEWS + "/selfsubjectrulesreviews", {"spec": {"namespace": "default"}})[1]
        self.writable = {(rule["apiGroups"][0], rule["resources"][0])
                         for rule in json.loads(review)["status"]["resourceRules"] if "create" in rule["verbs"]}

    def new_user(self, name):
        """Returns a user of the default namespace who has only what bindings grant, and so pays for RBAC."""
        text = self.call("POST", "/shoal/v1/access", {"name": name, "role": "none", "namespace": "default"})[1]
        return User(self.address, json.loads(text)["token"])

    def fail(self, message):
        self.failures += 1
        print(f"FAILED: {self.doing}: {message}", flush=True)

    def guarded(self, agent, action):
        try:
            return action()
        except (OSError, http.client.HTTPException) as error:
            sys.exit(f"FAILED: {self.doing}: the agent of {agent.name} does not respond: {error!r}")

    def call(self, method, path, body=None, headers=None):
        """Sends a request to the first agent: as the tenant, or as root if the tenant may not make it."""
        url = TENANT_URL.match(path)
        if url and (url[1] or "", url[2]) in self.writable:
            status, text = self.send(self.tenant, method, path, body, headers)
            if status not in (403, 404):  # only root may bind a ClusterRole that does not exist
                self.tenant_requests += 1
                return status, text
        return self.send(self.agents[0], method, path, body, headers)

    def send(self, client, method, path, body=None, headers=None):
        """Returns the status and the body of the response."""
        status, text = self.guarded(self.agents[0], lambda: client.call(method, path, body, headers))
        for _ in range(10):  # an idle machine sends faster than a user may
            if status != 429 or "too many requests" not in text:
                break
            time.sleep(0.5)
            status, text = self.guarded(self.agents[0], lambda: client.call(method, path, body, headers))
        # If a controller deletes the object at the same moment, the agent may be unable to tell whose deletion won.
        if (method, status) == ("DELETE", 504) and client.call("GET", path)[0] == 404:
            return status, text
        if status >= 500 or not text:
            self.fail(f"{method} returned {status}: {text[:300]}")
        if len(text) > 20000:
            self.check(f" in {method} {(headers or {}).get('Content-Type', '')}")
        return status, text

    def patch(self, path, kind, body):
        return self.call("PATCH", path, body, {"Content-Type": f"application/{kind}"})

    def get(self, path):
        return json.loads(self.call("GET", path)[1])

    def wait(self, what, condition):
        deadline = time.monotonic() + WAIT_S
        while not condition():
            if time.monotonic() > deadline:
                pods = {pod["metadata"]["name"]: pod["status"].get("message") for pod in self.get("/api/v1/pods")["items"]}
                sys.exit(f"FAILED: {self.doing}: waited {WAIT_S} s for {what}; the pods report {str(pods)[:2000]}")
            time.sleep(0.05)

    def check(self, when=""):
        for agent in self.agents:
            longest_ms = self.guarded(agent, agent.longest_iteration_ms)
            if longest_ms > self.last_ms.get(agent, 0):
                # The load of the machine changes during a run.
                target_ms = calibration.scale(self.target_ms) if longest_ms > self.target_ms else self.target_ms
                self.worst_ms = max(self.worst_ms, (longest_ms, target_ms), key=lambda pair: pair[0] / pair[1])
                if figures.fails(longest_ms, target_ms):
                    self.fail(f"the agent of {agent.name} stalled{when}; its longest recent iteration took "
                              + figures.describe(longest_ms, target_ms, "ms"))
            self.last_ms[agent] = longest_ms
