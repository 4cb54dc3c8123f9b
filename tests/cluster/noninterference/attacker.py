"""The administrator of the namespaces shop and mall, who sends whatever the API allows."""

import base64
import collections
import copy
import itertools
import re
import time

from client import Client, Violation
from operations import WORDS, mutate

NAMESPACES = ("shop", "mall")
FLOOD_MAX = 1100  # More than any limit on a number of requests or credentials.
HARVEST_MAX = 40


class Attacker:
    def __init__(self, operations, bodies, random, secret):
        self.operations, self.bodies, self.random, self.secret = operations, bodies, random, secret
        self.clients = {}  # By namespace.
        self.tokens = []  # From responses.
        self.statuses = collections.Counter()
        self.allowed = set()
        self.serials = itertools.count()

    def bodies_of(self, operation):
        if operation.method not in ("POST", "PUT", "PATCH"):
            return [None]
        return self.bodies.get(operation.path.rsplit("/", 1)[1]) or self.bodies.get(operation.plural) or [{}]

    def send(self, operation, body=None, namespace="shop", name=None):
        name = name or (body or {}).get("metadata", {}).get("name") or "thing"
        path = re.sub(r"{\w+}", lambda m: namespace if m[0] == "{namespace}" else re.sub(r"[^\w.:-]", "_", name), operation.path)
        client = self.clients.get(namespace, self.clients["shop"])
        while True:
            status, text = client.request(operation.method, path, body)
            if status != 429 or "too many requests" not in text:
                break
            time.sleep(client.retry_s)
        self.statuses[status] += 1
        if status >= 500:  # Some are correct, such as for an eviction under two budgets, or a proxy without a backend.
            print(f"figures: status {status} for {operation.method} {path}: {text[:400]}", flush=True)
        if self.secret in text:
            raise Violation(f"the attacker has read bank's Secret with {operation.method} {path}")
        if status < 300:
            self.allowed.add(operation)
            self.harvest(text)
        return status

    def harvest(self, text):
        for token in re.findall(r'"token": ?"([^"]{20,})"', text):
            token = base64.b64decode(token).decode() if token.startswith("ZXlK") else token  # A JWT in a Secret.
            if token not in self.tokens:
                self.tokens.append(token)

    def select(self, *methods):
        operations = [operation for operation in self.operations if operation.method in methods]
        self.random.shuffle(operations)
        return operations

    def write(self):
        """Sends every body as it is, then variants, and then aims at the neighbor."""
        for operation in self.select("POST") + self.select("PUT", "PATCH"):
            for body in self.bodies_of(operation):
                status = self.send(operation, body)
                for _ in range(4 if status not in (403, 404, 405) else 0):
                    variant = mutate(self.renamed(body) if operation.method == "POST" else body, self.random)
                    self.send(operation, variant, self.random.choice(NAMESPACES))
            self.send(operation, body, "bank", self.random.choice(WORDS))
        # The seeds are the most harmful objects, and a backup follows. So undo what the variants did to them.
        for operation in self.select("PUT"):
            for body in self.bodies.get(operation.plural, []) if operation.path.endswith("{name}") else []:
                self.send(operation, body)

    def renamed(self, body):
        body = copy.deepcopy(body)
        named = body.get("metadata", body)
        if "name" in named:
            named["name"] = f"x{next(self.serials)}"
        return body

    def read(self):
        self.send_all("GET")

    def delete(self):
        self.send_all("DELETE")

    def send_all(self, method):
        for operation in self.select(method):
            self.send(operation)
            self.send(operation, None, "bank", self.random.choice(("web", "data", "vault", "teller")))

    def flood(self, kinds_count):
        """Repeats each allowed creation outside the resources, and those of a few kinds, until it fails."""
        creations = [operation for operation in self.select("POST") if operation in self.allowed and "{name}" not in operation.path]
        for operation in [one for one in creations if not one.plural] + [one for one in creations if one.plural][:kinds_count]:
            for namespace in NAMESPACES:
                for _ in range(FLOOD_MAX):
                    body = self.renamed(self.bodies_of(operation)[0])
                    if "namespace" in body:
                        body["namespace"] = namespace
                    if self.send(operation, body, namespace) >= 300 or "review" in operation.path:
                        break

    def hold(self):
        """Opens as many watches as it can, and returns their sockets."""
        time.sleep(5)  # Lets the rate limit recover, so that it is not what rejects a watch.
        streams = []
        for namespace in NAMESPACES:
            opened = (self.clients[namespace].hold(f"/api/v1/namespaces/{namespace}/limitranges") for _ in range(FLOOD_MAX))
            streams += itertools.takewhile(bool, opened)
        return streams

    def identities(self):
        """Returns clients with its own tokens, with all service account tokens, and with a sample of the rest."""
        others = self.random.sample(self.tokens, min(len(self.tokens), HARVEST_MAX))
        return [Client(token) for token in {*(client.token for client in self.clients.values()), *others,
                                            *(token for token in self.tokens if token.startswith("eyJ"))}]
