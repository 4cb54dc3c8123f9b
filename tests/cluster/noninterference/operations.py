"""Generates the operations of the API from its route table, and their bodies from the samples of all kinds."""

import collections
import copy
import json
import re

import yaml

# `path` may contain {namespace} and {name}. `plural` is empty for a fixed route.
Operation = collections.namedtuple("Operation", "method path plural")
OF_VERB = {"create": [("POST", "")], "list": [("GET", "")], "deletecollection": [("DELETE", "")], "get": [("GET", "/{name}")],
           "update": [("PUT", "/{name}")], "patch": [("PATCH", "/{name}")], "delete": [("DELETE", "/{name}")]}
# What the attacker knows about its neighbor and the cluster, and values that have caused faults.
WORDS = ["bank", "default", "kube-system", "operator", "teller", "web", "data", "vault", "bank.example", "*.example",
         "system:serviceaccount:bank:default", "system:serviceaccounts", "system:authenticated", "cluster-admin", "view",
         "*", "", "\n", "../bank", "bank/vault", "shoal.example/web:1"]


def from_table(source):
    """Returns the fixed routes and the subresources of src/api/server/route.c and of the features."""
    macros = dict(re.findall(r'#define (\w+) +("[^"]*")\n', source))
    table = "".join(re.findall(r"struct route routes\[\] = \{(.*?)\n\};", source, re.S))
    rows = re.findall(r'\{HTTP1_(\w+),\s+((?:\w+|"[^"]*"| )+),', table)
    assert len(rows) == table.count("{HTTP1_"), "a row of the route table was not understood"
    routes = [Operation(method, re.sub(r'"([^"]*)" ?|(\w+) ?', lambda m: m[1] or macros[m[2]].strip('"'), path), "")
              for method, path in rows]
    table = "".join(re.findall(r"struct subresource subresources\[\] = \{(.*?)\n\};", source, re.S))
    rows = re.findall(r'\{"(\w+)",\s+(?:&model_kind_(\w+)|NULL),(.*?)RULE_', table, re.S)
    assert len(rows) == table.count("RULE_"), "a row of the subresource table was not understood"
    return routes, [(name, kind, re.findall(r"HTTP1_(\w+)", rest) or ["GET", "POST"]) for name, kind, rest in rows]


def generate(route_file, client):
    operations, subresources = from_table(route_file.read_text())
    groups = json.loads(client.request("GET", "/apis")[1])["groups"]
    for base in ["/api/v1", *(f"/apis/{group['preferredVersion']['groupVersion']}" for group in groups)]:
        for resource in json.loads(client.request("GET", base)[1])["resources"]:
            plural = resource["name"]
            if "/" in plural:
                continue
            path = f"{base}/namespaces/{{namespace}}/{plural}" if resource["namespaced"] else f"{base}/{plural}"
            operations += [Operation(method, path + rest, plural) for verb in resource["verbs"] for method, rest in OF_VERB.get(verb, [])]
            operations += [Operation(method, f"{path}/{{name}}/{name}", plural) for name, kind, methods in subresources
                           for method in methods if kind in ("", resource["kind"].lower())]
    return operations


def load_bodies(samples, seeds):
    """Maps each plural, and the last segment of each path that takes something else, to a list of bodies."""
    bodies = collections.defaultdict(list)
    for path in sorted(samples.glob("*.yaml")):
        bodies[path.stem] += yaml.safe_load_all(path.read_text())
    for key, more in yaml.safe_load(seeds.read_text()).items():
        bodies[key] += more
    return json.loads(json.dumps(bodies, default=str))


def mutate(body, random):
    """Returns a copy in which a few strings are replaced."""
    body, places = copy.deepcopy(body), []
    pending = [body]
    while pending:
        value = pending.pop()
        for key in value if isinstance(value, dict) else range(len(value)):
            if isinstance(value[key], (dict, list)):
                pending.append(value[key])
            elif isinstance(value[key], str) and key not in ("apiVersion", "kind"):
                places.append((value, key))
    for value, key in random.sample(places, min(len(places), random.randint(1, 2))):
        value[key] = random.choice(WORDS)
    return body
