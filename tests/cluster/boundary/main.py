"""The boundary test: main.py short|full ADDRESS NODE... [--only PATTERN] [--verbose]

Every field of every kind is written with the wrong type, empty, at its limit and beyond it. What is accepted is stored,
updated, listed and deleted, so that controllers, builders and pod starts see it. The test fails if an agent crashes, or
if one iteration of its event loop takes twice the target CPU time. The short form visits each field of a type only
in the first kind that has it. There the full form also tries more wrong types, and waits longer for pods to start.

A namespace's administrator sends the requests to ADDRESS, the first node. Root sends only those that the tenant may not.
"""
import argparse
import base64
import json
import re
import sys
import time

import amplifiers
import csi
import custom
import figures
import gateway
import objects
import rbac
import unlisted
from cluster import Cluster

PODS = "/api/v1/namespaces/default/pods"
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
BATCH_SIZE = 12
# The short form detects only a cost that is out of proportion to the input. The full form has the agent's own target.
# Both are scaled by tests/lib/calibration.py.
ITERATION_TARGET_MS = {"short": 1000, "full": 200}
DATA_BYTES_MAX = 1 << 20
NAME_BYTES_MAX = 317  # the short form stores names of the greatest length, but starts no pods with them
# A list or map that no object could store at any size tests only validation. NEEDS in objects.py is the remedy.
STORED_SHARE_MIN = 0.9
# The server replaces these fields with the identity of the client.
REPLACED = {"CertificateSigningRequest.spec.username", "CertificateSigningRequest.spec.groups"}


def wrong_values(field):
    if "items" in field:
        return [7, {"x": "x"}, [[7]], [None], [7.5]]
    if "additionalProperties" in field:
        return [7, ["x"], {"x": [7]}, {"x": {"x": 7}}]
    return [[7], 7.5, {"x": 7} if "maxLength" in field else "x"]


def empty_values(field):
    if "items" in field:
        return [[], [{} if objects.reference_of(field) else ""]]
    return ["" if "maxLength" in field else {"string": "", "integer": 0, "boolean": False}.get(field.get("type"), {})]


def other_choices(field):
    """Returns the values of a flag or an enumeration that are not empty."""
    return field.get("enum", [True] if field.get("type") == "boolean" else [])


class Test:
    def __init__(self, cluster, full, verbose):
        self.cluster, self.full, self.verbose = cluster, full, verbose
        self.batch, self.written, self.stored, self.collections, self.never_stored = [], 0, 0, 0, []

    def create(self, site, document, label):
        """Returns the URL of the object if it was stored, and the response."""
        self.written += 1
        self.cluster.doing = f"{path_of(site)} ({label})"
        if isinstance(document.get("metadata"), dict) and document["metadata"].get("name") == "thing":
            document["metadata"]["name"] = f"b{self.written}"
        if site.kind.name == "CustomResourceDefinition":
            objects.name_definition(document, f"b{self.written}")
        if site.kind.name == "APIService":
            objects.name_api_service(document, f"b{self.written}.example.com")
        status, text = self.cluster.call("POST", site.kind.url, document)
        if status != 201:
            return None, text
        self.stored += 1
        return f"{site.kind.url}/{json.loads(text)['metadata']['name']}", text

    def delete(self, url):
        """Deletes as kubectl does. By default, a Job or a ReplicationController would leave its pods."""
        if '"finalizers"' in self.cluster.call("DELETE", url + "?propagationPolicy=Background")[1]:
            self.cluster.patch(url, "merge-patch+json", {"metadata": {"finalizers": None}})
            if url.rpartition("/")[0] == "/api/v1/namespaces":
                self.cluster.call("PUT", url + "/finalize", {})

    def briefly(self, site, document, label):
        """Stores the object and deletes it at once. Its pods would not get far, so they are kept from starting."""
        for spec in objects.pod_specs(document):
            spec.setdefault("nodeName", "nowhere")
        url, _ = self.create(site, document, label)
        if url:
            self.delete(url)
        return url

    def at_most(self, site, count, length, label):
        """Stores the largest object that the limits of the whole object allow."""
        while True:
            if count * length < 2 << 20:
                document = objects.with_size(site, count, length)
                url, text = self.create(site, document, f"{label}: {count} x {length} bytes")
                if url:
                    self.rewrite(url, document)
                    return True
                if not re.search("TooLong|TooMany", text) or max(count, length) < 8:
                    if self.verbose:
                        print(f"not stored: {self.cluster.doing}: {json.loads(text)['message'][:150]}")
                    return False
            count, length = (count * 7 // 8, length) if count > 1 else (count, length * 7 // 8)

    def rewrite(self, url, document):
        self.batch.append((url, self.cluster.doing))
        document["metadata"].setdefault("annotations", {})["changed"] = "yes"
        self.cluster.patch(url, "strategic-merge-patch+json", document)
        self.cluster.patch(url + "?fieldManager=test&force=true", "apply-patch+yaml", document)

    def keep(self, site, document, label):
        url, _ = self.create(site, document, label)
        if url:
            self.batch.append((url, self.cluster.doing))

    def visit(self, site, thorough):
        field = site.route[-1][1]
        for value in wrong_values(field)[:None if thorough else 1]:
            self.briefly(site, objects.with_value(site, value), json.dumps(value))
        for value in empty_values(field):
            (self.keep if thorough else self.briefly)(site, objects.with_value(site, value), json.dumps(value))
        if field.get("x-shoal-not-stored") or path_of(site) in REPLACED:
            return
        for value in other_choices(field):
            self.briefly(site, objects.with_value(site, value), json.dumps(value))
        count, length = field.get("maxItems") or field.get("maxProperties"), objects.longest(field)
        if count:
            self.collections += 1
            if self.briefly(site, objects.with_size(site, count + 1, 0), "too many"):
                self.cluster.fail("accepted")
            if not self.at_most(site, count, 0, "most entries"):
                self.never_stored.append(path_of(site))
        if "maxLength" in field and self.briefly(site, objects.with_value(site, "x" * (field["maxLength"] + 1)), "too long"):
            self.cluster.fail("accepted")
        if length > (0 if self.full else NAME_BYTES_MAX):
            self.at_most(site, 1, length, "longest")
        elif length:
            self.briefly(site, objects.with_size(site, 1, length), "longest")
        if "maximum" in field:
            (self.keep if self.full else self.briefly)(site, objects.with_number(site, field["minimum"]), "minimum")
            self.keep(site, objects.with_number(site, field["maximum"]), "maximum")

    def starting(self):
        rows = json.loads(self.cluster.call("GET", PODS + "?includeObject=None", headers=TABLE)[1])["rows"]
        return any(row["cells"][2] in ("ContainerCreating", "PodInitializing") for row in rows)

    def settle(self, kind, wait_s):
        """Lets the agents act on the stored objects, then deletes them."""
        if not self.batch:
            return
        self.cluster.doing = "one of " + ", ".join(doing for _, doing in self.batch)
        deadline = time.monotonic() + wait_s
        time.sleep(0.05)
        while time.monotonic() < deadline and self.starting():  # some never start
            time.sleep(0.1)
        self.cluster.call("GET", kind.url, headers=TABLE)
        pod = {"metadata": {"name": "probe"}, "spec": amplifiers.template()["spec"]}
        self.cluster.call("POST", PODS + "?dryRun=All", pod)  # quotas and limit ranges act here
        for url, _ in self.batch:
            self.delete(url)
        self.batch = []
        self.cluster.check()


def visit_data(cluster):
    """Secrets and ConfigMaps hold exactly 1 MiB of data, however much larger its encoding is."""
    def encoded(size):
        return base64.b64encode(bytes(size)).decode()

    for plural, field, fill in [("secrets", "data", encoded), ("secrets", "stringData", lambda size: "x" * size),
                                ("configmaps", "data", lambda size: '"' * size), ("configmaps", "binaryData", encoded)]:
        url = f"/api/v1/namespaces/default/{plural}"
        for size, wanted in [(DATA_BYTES_MAX + 1, 422), (DATA_BYTES_MAX, 201)]:
            cluster.doing = f"{plural}.{field} ({size} bytes)"
            document = {"metadata": {"name": "data"}, field: {"a": fill(size - 1), "b": fill(1)}}
            status, text = cluster.call("POST", url, document)
            if status != wanted:
                cluster.fail(f"{status} instead of {wanted}: {text[:300]}")
        cluster.call("DELETE", url + "/data")


def path_of(site):
    return ".".join([site.kind.name] + [step[0] for step in site.route])


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("form", choices=["short", "full"])
    parser.add_argument("address")
    parser.add_argument("nodes", nargs="+")
    parser.add_argument("--only", default="", help="a pattern for Kind.path.to.field, for a kind of the Gateway API, or for "
                        "'resize', 'annotations', 'driver', 'amplifiers', 'rbac' or 'custom'")
    parser.add_argument("--verbose", action="store_true", help="say why objects were not stored")
    options = parser.parse_args()
    cluster = Cluster(options.nodes, options.address, ITERATION_TARGET_MS[options.form])
    full = options.form == "full"
    test, seen = Test(cluster, full, options.verbose), set()
    for kind in objects.read_kinds(cluster.get):
        wait_s = 0
        for site in objects.sites_of(kind):
            is_new = (site.route[-1][2], site.route[-1][0]) not in seen
            seen.add((site.route[-1][2], site.route[-1][0]))
            if not (full or is_new) or not re.search(options.only, path_of(site)):
                continue
            test.visit(site, full and is_new)
            if is_new:
                wait_s = 2 if full else 0.3
            if len(test.batch) >= BATCH_SIZE:
                test.settle(kind, wait_s)
                wait_s = 0
        test.settle(kind, wait_s)
        if full and not options.only:
            print(f"{kind.name}: {test.written} objects so far", flush=True)
    if re.search(options.only, "Secret.data"):
        visit_data(cluster)
    gateway.run(cluster, full, options.only)
    unlisted.run(cluster, full, options.only)
    if re.search(options.only, "driver"):
        csi.run(cluster, full)
    if re.search(options.only, "amplifiers"):
        amplifiers.run(cluster, pause_s=3 if full else 0.2, crowd_size=80 if full else 3)
    if re.search(options.only, "rbac"):
        rbac.run(cluster, full)
    if re.search(options.only, "custom"):
        custom.run(cluster)
    cluster.doing = "at the end"
    cluster.check()
    if not options.only and cluster.tenant_requests < test.written / 2:
        cluster.fail(f"the tenant was allowed only {cluster.tenant_requests} requests")
    if len(test.never_stored) > test.collections * (1 - STORED_SHARE_MIN):
        cluster.fail(f"too many lists and maps were never stored: {test.never_stored}")
    print(f"{test.written} objects written, {test.stored} stored; {test.collections - len(test.never_stored)} of "
          f"{test.collections} lists and maps stored at their limit; {cluster.tenant_requests} requests as a tenant")
    figures.report("CPU time of the slowest iteration of an event loop", *cluster.worst_ms, "ms")
    sys.exit(cluster.failures > 0)


if __name__ == "__main__":
    main()
