"""The Gateway API, which the core decodes itself. The samples are those of the differential test.

The objects attach to a Gateway of Shoal. They are deleted only after the proxy has served them and their status is written.
"""
import http.client
import json
import re

import yaml

import extremes
from documents import collection_of, definition_of, merged, object_of
from custom import DEFINITIONS, TABLE

SAMPLES = {sample["definition"]["names"]["kind"]: sample for name, sample in
           yaml.safe_load((extremes.DIFFERENTIAL / "samples/gateway.yaml").read_text()).items() if ".v1." in name}
GROUP = "gateway.networking.k8s.io"
POOLS = "/apis/shoal.dev/v1/addresspools"
# The maxItems of the lists that the decoder limits. An object with more is stored, and its status says that it is invalid.
ITEMS_MAX = {"listeners": 64, "parentRefs": 32, "matches": 64, **dict.fromkeys(
    "kinds hostnames rules headers queryParams filters backendRefs set add remove from to".split(), 16)}
STATUS_ITEMS = 1000
BATCH_SIZE = 32  # as many as a route can have parents
# An object that is rejected, or that Shoal leaves alone, tests little.
REACHED_SHARE_MIN = 0.75


class Test:
    def __init__(self, cluster, full):
        self.cluster, self.full = cluster, full
        self.proxy = http.client.HTTPConnection(cluster.address, 80, timeout=120)
        self.batch, self.marks, self.written, self.reached = {}, 0, 0, 0

    def put(self, kind, patch):
        """Creates or replaces an object that the test needs."""
        document = object_of(SAMPLES[kind], patch)
        url = f"{collection_of(SAMPLES[kind])}/{document['metadata']['name']}"
        status, text = self.cluster.patch(url + "?fieldManager=test", "apply-patch+yaml", document)
        if status >= 300:
            self.cluster.fail(f"{url} was rejected: {text[:300]}")
        return url

    def install(self):
        self.cluster.doing = "installing the Gateway API"
        self.cluster.call("POST", POOLS, {"metadata": {"name": "gateways"},
                                          "spec": {"addresses": ["192.0.2.100-192.0.2.199"], "autoAssign": False}})
        plurals = [sample["definition"]["names"]["plural"] for sample in SAMPLES.values()]
        self.cluster.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles", {
            "metadata": {"name": "edit-routes", "labels": {"rbac.authorization.k8s.io/aggregate-to-edit": "true"}},
            "rules": [{"apiGroups": [GROUP], "resources": plurals, "verbs": ["*"]}]})
        self.cluster.writable |= {(GROUP, plural) for plural in plurals}
        for kind, sample in SAMPLES.items():
            self.cluster.call("POST", DEFINITIONS, definition_of(sample))
            self.cluster.wait("the definition", lambda url=collection_of(sample): self.cluster.call("GET", url)[0] == 200)
            if "fixture" in sample:
                self.put(kind, sample["fixture"])
        self.cluster.wait("the proxy", self.connect)
        self.put("HTTPRoute", {"metadata": {"name": "follower"}, "spec": {
            "parentRefs": [{"name": f"b{slot}"} for slot in range(BATCH_SIZE)], "hostnames": ["*.gateways.example"]}})

    def connect(self):
        try:
            self.proxy.connect()
            return True
        except ConnectionRefusedError:
            return False

    def request(self, host):
        """Sends a request that the samples match. The connection would not survive a crash of the proxy."""
        def send():
            self.proxy.request("GET", "/a/b?a=b", headers={"Host": host, "a": "b"})
            response = self.proxy.getresponse()
            response.read()
            return response
        return self.cluster.guarded(self.cluster.agents[0], send)

    def synchronize(self):
        """Changes a route. Once the proxy and the status show the change, they have seen the earlier ones."""
        self.marks += 1
        redirect = {"type": "RequestRedirect", "requestRedirect": {"hostname": f"mark{self.marks}"}}
        url = self.put("HTTPRoute", {"metadata": {"name": "mark"},
                                     "spec": {"hostnames": ["mark.routes.example"], "rules": [{"filters": [redirect]}]}})
        self.cluster.wait("the proxy", lambda: f"//mark{self.marks}/" in self.request("mark.routes.example").getheader("Location", ""))
        self.cluster.wait("the status", lambda: f'"observedGeneration":{self.marks},' in
                          json.dumps(self.cluster.get(url).get("status"), separators=(",", ":")).replace("}", ","))

    def create(self, kind, document, doing, status=None, is_valid=None):
        """Stores an object with a host and an address of its own. `is_valid` is what its status must say, if it is known."""
        slot, url = len(self.batch), collection_of(SAMPLES[kind])
        text = json.dumps(merged(document, {"metadata": {"name": f"b{slot}", "labels": {"batch": "yes"}}}))
        text = text.replace("sample.", f"b{slot:05}.").replace("192.0.2.20", f"192.0.2.{100 + slot}")
        self.written += 1
        self.cluster.doing = doing
        code, answer = self.cluster.call("POST", url, text.encode())
        if code != 201 and is_valid:
            self.cluster.fail(f"rejected: {answer[:300]}")
        if code != 201:
            return
        self.batch[f"b{slot}"] = doing, is_valid, re.findall(r'"(b\d+\.[\w.]{1,247})"', text)[:1]
        if status is not None:
            self.cluster.patch(f"{url}/b{slot}/status", "merge-patch+json", status)
        if len(self.batch) == BATCH_SIZE:
            self.settle(kind)

    def settle(self, kind):
        url = collection_of(SAMPLES[kind]) + "?labelSelector=batch"
        self.cluster.doing = "one of " + ", ".join(doing for doing, _, _ in self.batch.values())
        self.synchronize()
        self.cluster.call("GET", url, headers=TABLE)
        for item in self.cluster.get(url)["items"]:
            name = item["metadata"]["name"]
            self.cluster.doing, is_valid, hosts = self.batch[name]
            has_status = "status" in SAMPLES[kind]
            self.reached += not has_status or "observedGeneration" in json.dumps(item.get("status"))
            if has_status and is_valid is not None:
                self.cluster.wait(f"a status that says valid={is_valid}",
                                  lambda: validity(self.cluster.get(url.replace("?", f"/{name}?"))) == is_valid)
            for host in hosts:
                self.request(host)
        self.cluster.call("DELETE", url)
        self.batch = {}
        self.cluster.check()

    def visit(self, kind, sample):
        seen = set()
        for variant in (sample["variants"][name] for name in sample["mutate"]):
            document = object_of(sample, variant)
            self.create(kind, document, kind, is_valid=True)
            for path, label, extreme in extremes.documents(document, variant, self.counts_of, self.full, seen):
                limit = ITEMS_MAX.get(path.rpartition(".")[2], 0)
                is_valid = {f"{limit} items": True, f"{limit + 1} items": False}.get(label)
                if path.endswith("parentRefs") and is_valid is False:
                    is_valid = None  # it has no parent that could report it
                self.create(kind, extreme, f"{kind}.{path} ({label})", is_valid=is_valid)
        status = {"status": sample["status"]} if "status" in sample else {}
        for path, label, extreme in extremes.documents(status, status, lambda _: [STATUS_ITEMS], self.full, seen):
            self.create(kind, object_of(sample, {}), f"{kind}.{path} ({label})", status=extreme)
        self.settle(kind)

    def counts_of(self, key):
        limit = ITEMS_MAX.get(key)
        return ([limit, limit + 1] if limit else [64]) + [1000] * self.full

    def multiply(self):
        """Tries products of limits. Each may be accepted or rejected."""
        spec = object_of(SAMPLES["HTTPRoute"], SAMPLES["HTTPRoute"]["variants"]["full"])["spec"]
        rule, backend = spec["rules"][0], {"name": "thing", "port": 80}
        header = {"type": "RequestHeaderModifier", "requestHeaderModifier": {"add": [{"name": "a", "value": "a" * 8000}]}}
        hosts, matches = extremes.repeated(spec["hostnames"], 16), [{"path": {"value": f"/{i}"}} for i in range(60)]
        for doing, change in {
            "hosts times matches times backends": {"hostnames": hosts, "rules": [{"matches": matches, "backendRefs": [backend] * 4}]},
            "hosts times matches times headers": {"hostnames": hosts, "rules": [{**rule, "matches": matches, "filters": [header]}]},
            "rules times backends times headers": {"rules": [{"filters": [header], "backendRefs": [backend] * 16}] * 16},
            "parents times hosts": {"hostnames": hosts, "parentRefs": spec["parentRefs"] * 16},
            "all limits": {"hostnames": hosts, "rules": [{"matches": matches, "backendRefs": [backend] * 16}] * 16},
        }.items():
            self.create("HTTPRoute", object_of(SAMPLES["HTTPRoute"], {"spec": change}), doing)
            self.settle("HTTPRoute")


def validity(document):
    """Returns whether the decoder has accepted the object, or None if it has no status yet."""
    return "this field is not valid" not in json.dumps(document["status"]) if "status" in document else None


def run(cluster, full, pattern):
    kinds = [kind for kind in SAMPLES if re.search(pattern, kind)]
    if not kinds:
        return
    test = Test(cluster, full)
    test.install()
    for kind in kinds:
        test.visit(kind, SAMPLES[kind])
    test.multiply()
    for sample in SAMPLES.values():
        cluster.call("DELETE", f"{DEFINITIONS}/{definition_of(sample)['metadata']['name']}")
    cluster.call("DELETE", POOLS + "/gateways")
    if test.reached < test.written * REACHED_SHARE_MIN:
        cluster.fail(f"only {test.reached} of {test.written} objects of the Gateway API reached the core")
    print(f"Gateway API: {test.written} objects written, {test.reached} reached the core")
