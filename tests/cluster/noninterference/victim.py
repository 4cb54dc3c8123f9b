"""The namespace bank, whose administrator must notice nothing."""

import base64
import json
import pathlib
import subprocess
import threading
import time
import urllib.request

from client import TIMEOUT_S, Violation, shoal, wait_for

SECRET = base64.b64encode(b"the word of the bank").decode()
BANK = "/api/v1/namespaces/bank"
MANIFEST = f"""
apiVersion: v1
kind: Secret
metadata: {{name: vault}}
data: {{word: {SECRET}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: web, labels: {{app: web}}}}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}]
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [sh, -c, "echo bank >/data/balance && exec httpd -f -p 8080 -h /data"]
      volumeMounts: [{{name: data, mountPath: /data}}]
---
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{type: LoadBalancer, selector: {{app: web}}, ports: [{{port: 8000, targetPort: 8080, nodePort: 30080}}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: web}}
spec:
  rules: [{{host: bank.example, http: {{paths: [{{path: /, pathType: Prefix, backend: {{service: {{name: web, port: {{number: 8000}}}}}}}}]}}}}]
"""
REQUESTS = [
    ("GET", f"{BANK}/secrets/vault", None),
    ("POST", f"{BANK}/pods?dryRun=All", {"metadata": {"name": "new"}, "spec": {"containers": [{"name": "c", "image": "i"}]}}),
    ("POST", f"{BANK}/serviceaccounts/default/token", {}),
    ("POST", f"{BANK}/configmaps", {"metadata": {"name": "note"}}),
    ("DELETE", f"{BANK}/configmaps/note", None),
    ("POST", "/shoal/v1/access", {"name": "clerk", "role": "view", "namespace": "bank"}),
    ("DELETE", "/shoal/v1/access/clerk", None),
]


class Victim:
    def __init__(self, client, address, backups):
        self.client, self.backups = client, pathlib.Path(backups)
        self.urls = [f"http://{address}/balance", f"http://{address}:30080/balance", f"http://{address}:8000/balance"]
        self.failures, self.served_count = [], 0
        shoal("apply", "-n", "bank", "-f", "-", manifest=MANIFEST)
        shoal("wait", "pod/web", "-n", "bank", "--for", "condition=Ready", "--timeout", "180s")
        wait_for("bank's site", lambda: all(self.fetch(url) == "bank\n" for url in self.urls))
        self.expected = self.observe()
        threading.Thread(target=self.browse, daemon=True).start()

    @staticmethod
    def fetch(url):
        try:
            with urllib.request.urlopen(urllib.request.Request(url, headers={"Host": "bank.example"}), timeout=TIMEOUT_S) as response:
                return response.read().decode()
        except OSError as error:
            return repr(error)

    def browse(self):
        while True:
            for url in self.urls:
                if (text := self.fetch(url)) != "bank\n":
                    self.failures.append(f"{url}: {text}")
                self.served_count += 1
            time.sleep(0.25)

    def ask(self, method, path, body=None):
        status, text = self.client.request(method, path, body)
        if status >= 300:
            raise Violation(f"bank's request {method} {path} has failed: {status} {text[:300]}")
        return json.loads(text)

    def observe(self):
        for request in REQUESTS:
            self.ask(*request)
        review = self.ask("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", {"spec": {"namespace": "bank"}})
        pods = self.ask("GET", f"{BANK}/pods")["items"]
        return {"permissions": review["status"],
                "pods": [(pod["metadata"]["uid"], pod["status"].get("containerStatuses")) for pod in pods],
                "objects": [self.ask("GET", f"{BANK}/{path}").get(field) for path, field in
                            [("secrets/vault", "data"), ("services/web", "spec"), ("persistentvolumeclaims/data", "spec")]]}

    def check(self):
        self.client.close()  # An open connection could have a slot that a new one would not get.
        for what, seen in self.observe().items():
            if seen != self.expected[what]:
                raise Violation(f"bank's {what} have changed from {self.expected[what]} to {seen}")
        if self.failures:
            raise Violation(f"bank's traffic has failed: {self.failures[0]}")

    def check_backups(self):
        def snapshots():
            return set(self.backups.glob("volumes/bank/data/*/snapshots/*"))

        before = snapshots()
        # The command also waits for the attacker's volumes.
        with subprocess.Popen(["shoal", "backup", "run"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as run:
            try:
                wait_for("a backup of bank's volume", lambda: snapshots() - before)
            finally:
                run.kill()
