"""Generates objects at the boundaries of the schema that an agent publishes under /openapi/v3.

Each object is a sample from tests/cluster/kinds with one field changed. The tables below say only what the schema
cannot: which values pass the checks between fields. A new field needs no entry to be covered.
"""
import collections
import copy
import functools
import pathlib

import yaml

IMAGE = "shoal.example/web:1"
Kind = collections.namedtuple("Kind", "name plural url schemas root")
# `route` is the (key, field schema, enclosing type) of each step from the root to the field.
Site = collections.namedtuple("Site", "kind route")


def padded(prefix, length, filler="a"):
    return prefix + filler * max(length - len(prefix), 0)


def long_path(prefix, length):
    return (prefix + ("/" + "a" * 200) * (length // 200 + 1))[:max(length, len(prefix))].rstrip("/")


# format: (the longest valid length, or None for the field's limit; a function of item number and length)
FORMATS = {
    None: (None, lambda i, n: padded(f"x{i}", n)),
    "label-name": (63, lambda i, n: padded(f"x{i}", n)),
    "subdomain": (253, lambda i, n: padded(f"x{i}", n)),
    "dns-name": (253, lambda i, n: padded(f"x{i}", n)),
    "path-segment": (253, lambda i, n: padded(f"x{i}", n)),
    "config-key": (253, lambda i, n: padded(f"x{i}", n)),
    "label-value": (63, lambda i, n: padded(f"x{i}", n)),
    "qualified": (317, lambda i, n: padded("d", n - 64) + "/" + padded(f"x{i}", min(n, 63))),
    "annotation": (317, lambda i, n: padded("d", n - 64) + "/" + padded(f"x{i}", min(n, 63))),
    "port-name": (15, lambda i, n: padded(f"x{i}", n)),
    "port": (1, lambda i, n: 8080),
    "percent": (1, lambda i, n: "100%"),
    "image": (512, lambda i, n: padded("shoal.example/x", n) if n else IMAGE),
    "path": (4095, lambda i, n: long_path(f"/tmp/x{i}", n)),
    "mount-path": (4095, lambda i, n: long_path(f"/tmp/x{i}", n)),
    "file-path": (4094, lambda i, n: long_path(f"x{i}", n)),
    "ip": (1, lambda i, n: f"198.18.{i // 250}.{i % 250 + 1}"),
    "capability": (1, lambda i, n: "CHOWN"),
    "resource": (1, lambda i, n: f"example.com/x{i}"),
    "amount": (1, lambda i, n: f"example.com/x{i}"),
    "base64": (None, lambda i, n: "AAAA" * max(n // 4, 1)),
    "quantity": (1, lambda i, n: "8Pi" if n else "1"),
}

SELECTOR = {"matchLabels": {"app": "thing"}}
BACKEND = {"service": {"name": "thing", "port": {"number": 80}}}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}


def webhook(i):
    return {"name": f"x{i}.example.com", "clientConfig": {"url": "https://192.0.2.1"}, "admissionReviewVersions": ["v1"]}


# type: what item number `i` needs besides its required fields
NEEDS = {
    "Container": lambda i: {"image": IMAGE, "command": ["/missing"]},
    "ContainerPort": lambda i: {"containerPort": 1000 + i},
    "ContainerResizePolicy": lambda i: {"resourceName": ("cpu", "memory")[i % 2]},
    "VolumeMount": lambda i: {"name": "v"},
    "CustomResourceDefinitionVersion": lambda i: {"name": f"w{i}", "served": True, "schema": {"openAPIV3Schema": {"type": "object"}}},
    "CustomResourceColumnDefinition": lambda i: {"name": f"c{i}", "type": "string", "jsonPath": ".a"},
    "EnvFromSource": lambda i: {"configMapRef": {"name": "thing"}},
    "EnvVarSource": lambda i: {"fieldRef": {"fieldPath": "metadata.name"}},
    "ObjectFieldSelector": lambda i: {"fieldPath": "metadata.name"},
    "ResourceFieldSelector": lambda i: {"resource": "limits.cpu", "containerName": "main"},
    "DownwardAPIVolumeFile": lambda i: {"fieldRef": {"fieldPath": "metadata.labels"}},
    "VolumeProjection": lambda i: {"configMap": {"name": "thing"}},
    "ConfigMapVolumeSource": lambda i: {"name": "thing"},
    "ConfigMapProjection": lambda i: {"name": "thing"},
    "KeyToPath": lambda i: {"key": "key"},
    "Probe": lambda i: {"tcpSocket": {"port": 8080}},
    "LifecycleHandler": lambda i: {"sleep": {"seconds": 1}},
    "Toleration": lambda i: {"key": f"x{i}"},
    "Sysctl": lambda i: {"name": "net.ipv4.tcp_fin_timeout", "value": "30"},
    "NFSVolumeSource": lambda i: {"server": "192.0.2.1"},
    "OwnerReference": lambda i: {"uid": f"00000000-0000-4000-8000-{i:012}"},
    "LabelSelectorRequirement": lambda i: {"operator": "NotIn", "values": ["x"]},
    "NodeSelectorRequirement": lambda i: {"operator": "NotIn", "values": ["x"]},
    "NodeSelectorTerm": lambda i: {"matchExpressions": [{"key": "x", "operator": "NotIn", "values": ["x"]}]},
    "PodAffinityTerm": lambda i: {"labelSelector": SELECTOR, "topologyKey": "kubernetes.io/hostname"},
    "TopologySpreadConstraint": lambda i: {"labelSelector": SELECTOR, "topologyKey": "kubernetes.io/hostname"},
    "PersistentVolumeClaimSpec": lambda i: CLAIM,
    "CSIPersistentVolumeSource": lambda i: {"driver": "thing.example"},
    "TokenRequest": lambda i: {"audience": f"x{i}"},
    "TypedLocalObjectReference": lambda i: {"kind": "PersistentVolumeClaim"},
    "TypedObjectReference": lambda i: {"kind": "PersistentVolumeClaim"},
    "PodFailurePolicyRule": lambda i: {"onExitCodes": {"operator": "NotIn", "values": [1]}},
    "ServicePort": lambda i: {"name": f"x{i}", "port": 1000 + i},
    "Endpoint": lambda i: {"addresses": [FORMATS["ip"][1](i, 0)]},
    "EndpointSubset": lambda i: {"addresses": [{"ip": FORMATS["ip"][1](i, 0)}]},
    "EndpointPort": lambda i: {"name": f"x{i}"},
    "IngressRule": lambda i: {"host": f"x{i}.example",
                              "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]}},
    "IngressBackend": lambda i: BACKEND,
    "HTTPIngressPath": lambda i: {"path": f"/x{i}"},
    "NetworkPolicyPeer": lambda i: {"podSelector": SELECTOR},
    "NetworkPolicyPort": lambda i: {"port": 1000 + i},
    "IPBlock": lambda i: {"cidr": "198.18.0.0/15"},
    "PolicyRule": lambda i: {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]},
    "Subject": lambda i: {"kind": "ServiceAccount", "namespace": "default"},
    "MetricSpec": lambda i: {"resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}},
    "MetricTarget": lambda i: {"type": "AverageValue", "averageValue": "1"},
    "ScopedResourceSelectorRequirement": lambda i: {"scopeName": "PriorityClass", "operator": "In", "values": ["x"]},
    "PipelineStep": lambda i: {"template": {"spec": {"containers": [{"name": "main", "image": IMAGE}]}},
                               "after": ["main"]},
    "MutatingWebhook": webhook,
    "ValidatingWebhook": webhook,
    "RuleWithOperations": lambda i: {"operations": ["CREATE"]},
    "MatchCondition": lambda i: {"expression": "true"},
    "NamedRuleWithOperations": lambda i: {"operations": ["CREATE"]},
    "Validation": lambda i: {"expression": "true"},
    "Variable": lambda i: {"expression": "true"},
    "AuditAnnotation": lambda i: {"valueExpression": "null"},
    "ParamRef": lambda i: {"name": "thing"},
    "ACMEDNS01": lambda i: {"httpreq": {"endpoint": "https://192.0.2.1"}, "secretName": "thing"},
    "PipelineParameter": lambda i: {"value": "x"},
    "PipelineMLflow": lambda i: {"uri": "http://mlflow.default"},
}
# (type, field): a function of item number and length, for strings and map keys whose syntax has no format
STRINGS = {
    ("AddressPoolSpec", "addresses"): lambda i, n: f"192.0.2.{20 + i % 200}",
    ("AddressPoolSpec", "api"): lambda i, n: "192.0.2.10",
    ("AddressPoolSpec", "ingress"): lambda i, n: "192.0.2.10",
    ("MutatingWebhook", "admissionReviewVersions"): lambda i, n: f"v{i + 1}",
    ("ValidatingWebhook", "admissionReviewVersions"): lambda i, n: f"v{i + 1}",
    ("RuleWithOperations", "operations"): lambda i, n: "CREATE",  # "*" must stand alone
    ("NamedRuleWithOperations", "operations"): lambda i, n: "CREATE",
    ("MatchCondition", "expression"): lambda i, n: "true".ljust(n),
    ("Validation", "expression"): lambda i, n: "true".ljust(n),
    ("Validation", "messageExpression"): lambda i, n: "''".ljust(n),
    ("Variable", "expression"): lambda i, n: "true".ljust(n),
    ("AuditAnnotation", "valueExpression"): lambda i, n: "null".ljust(n),
    ("ServiceReference", "path"): lambda i, n: "/x" * max(n // 2, 1),
    ("ServiceSpec", "loadBalancerSourceRanges"): lambda i, n: f"198.18.{i % 256}.0/24".ljust(n),
    ("IPBlock", "except"): lambda i, n: f"198.18.{i % 256}.7/32",
    ("ObjectMeta", "name"): lambda i, n: padded(f"x{i}", min(n, 50)),  # every kind allows that many
    ("ObjectMeta", "finalizers"): FORMATS["qualified"][1],
    ("Endpoint", "addresses"): FORMATS["ip"][1],
    ("HTTPIngressPath", "path"): lambda i, n: padded("/x", n),
    ("ACMEIssuerSpec", "server"): lambda i, n: padded("https://ca.example/", n),
    ("ACMEIssuerSpec", "email"): lambda i, n: padded("admin@", n),
    ("ACMEHTTPReq", "endpoint"): lambda i, n: padded("https://192.0.2.1/", n),
    ("ACMEDomain", "namespaces"): lambda i, n: padded(f"x{i}", min(n, 63)),
    ("PipelineMLflow", "uri"): lambda i, n: padded("http://mlflow.default/", n),
    ("PipelineStep", "when"): lambda i, n: padded("1 != ", n),
    ("CronJobSpec", "schedule"): lambda i, n: "*," * (n // 2 - 5) + "1 * * * *",
    ("PipelineSpec", "schedule"): lambda i, n: "*," * (n // 2 - 5) + "1 * * * *",
    ("ResourceQuotaSpec", "hard"): lambda i, n: f"requests.example.com/x{i}",
    ("Overhead", "podFixed"): lambda i, n: {1: "cpu", 2: "memory"}.get(i, f"example.com/x{i}"),
    ("PersistentVolumeSpec", "mountOptions"): lambda i, n: "ro",
}
# type: fields of which only one may be set
CHOICES = {
    "Volume": "emptyDir hostPath configMap secret downwardAPI projected ephemeral persistentVolumeClaim nfs image csi",
    "EnvFromSource": "configMapRef secretRef",
    "EnvVarSource": "fieldRef resourceFieldRef configMapKeyRef secretKeyRef",
    "DownwardAPIVolumeFile": "fieldRef resourceFieldRef",
    "VolumeProjection": "configMap secret downwardAPI serviceAccountToken",
    "Probe": "tcpSocket exec httpGet grpc",
    "LifecycleHandler": "sleep exec httpGet",
    "MetricSpec": "resource containerResource object pods external",
    "PodFailurePolicyRule": "onExitCodes onPodConditions",
    "NetworkPolicyPeer": "podSelector ipBlock",
    "ACMEDNS01": "httpreq rfc2136",
    "ServiceBackendPort": "number name",
    "PersistentVolumeSpec": "hostPath local nfs csi",
}
# An init container may have these fields only if it is a sidecar.
SIDECAR_FIELDS = {"livenessProbe", "readinessProbe", "startupProbe", "lifecycle"}
# No controller or other node acts on these kinds, and they have lower size limits than their schemas state.
UNREPLICATED = {"Event", "Lease"}


def read_kinds(get):
    """Returns the kinds that users can write. `get` fetches a path from an agent."""
    kinds = []
    for entry in get("/openapi/v3")["paths"].values():
        document = get(entry["serverRelativeURL"])
        schemas = document["components"]["schemas"]
        roots = {s["x-kubernetes-group-version-kind"][0]["kind"]: name
                 for name, s in schemas.items()
                 if "x-kubernetes-group-version-kind" in s and reference_of(s.get("properties", {}).get("metadata", {}))}
        for url, operations in document["paths"].items():
            name = operations["get"]["x-kubernetes-group-version-kind"]["kind"]
            url = url.replace("{namespace}", "default").removesuffix("/{name}")
            if name in roots and name not in UNREPLICATED and not url.endswith("/status"):
                kinds.append(Kind(name, url.rsplit("/", 1)[1], url, schemas, roots[name]))
    return sorted(kinds, key=lambda kind: kind.name != "Deployment")


def item_of(field):
    return field.get("items") or field.get("additionalProperties") or field


def reference_of(field):
    """Returns the name of the schema with which Shoal validates the field's objects, or None."""
    return item_of(field).get("x-shoal-schema")


def type_name(reference):
    return reference.rsplit(".", 1)[1]


def sites_of(kind, reference=None, route=()):
    reference = reference or kind.root
    for key, field in kind.schemas[reference].get("properties", {}).items():
        here = route + ((key, field, type_name(reference)),)
        yield Site(kind, here)
        if reference_of(field):
            yield from sites_of(kind, reference_of(field), here)


def make_string(step, form, number, length):
    return (STRINGS.get((step[2], step[0])) or FORMATS.get(form, FORMATS[None])[1])(number, length)


def make_item(kind, step, number, length=0):
    """Returns a valid value for a field, or for one entry if it is a list or map."""
    item, reference = item_of(step[1]), reference_of(step[1])
    if reference:
        made = copy.deepcopy(NEEDS.get(type_name(reference), lambda i: {})(number))
        for key, field in kind.schemas[reference].get("properties", {}).items():
            if field.get("x-shoal-required") and key not in made:
                made[key] = make_value(kind, (key, field, type_name(reference)), number)
        return made
    if "enum" in item and (step[2], step[0]) not in STRINGS:
        return item["enum"][0]
    if "maxLength" in item:
        return make_string(step, item.get("x-shoal-format"), number, length)
    if "maximum" in item:
        return min(max(item["minimum"], 1), item["maximum"])
    return True if item.get("type") == "boolean" else {"x": "x"}


def make_value(kind, step, first, count=1, length=0):
    field, numbers = step[1], range(first, first + count)
    if "items" in field:
        return [make_item(kind, step, i, length) for i in numbers]
    if "additionalProperties" in field:
        plain = ("", field, "")  # STRINGS describes the keys of a map
        return {make_string(step, field.get("x-shoal-key-format"), i, min(length, 253)): make_item(kind, plain, i, length)
                for i in numbers}
    return make_item(kind, step, first, length)


def pod_specs(value):
    if isinstance(value, dict) and isinstance(value.get("containers"), list):
        yield value
    elif isinstance(value, (dict, list)):
        for child in value.values() if isinstance(value, dict) else value:
            yield from pod_specs(child)


@functools.cache
def _sample(plural):
    document = yaml.safe_load((pathlib.Path(__file__).parent.parent / "kinds" / f"{plural}.yaml").read_text())
    document.get("spec", {}).pop("suspend", None)
    for spec in pod_specs(document):
        spec.update(terminationGracePeriodSeconds=0, volumes=[{"name": "v", "emptyDir": {}}],
                    containers=[{"name": "main", "image": IMAGE, "volumeMounts": [{"name": "v", "mountPath": "/v"}]}])
    return document


def sample(kind):
    return copy.deepcopy(_sample(kind.plural))


def name_definition(document, plural):
    """Gives a CustomResourceDefinition a plural of its own, and the name that follows from it."""
    def member(parent, key):
        return parent[key] if isinstance(parent.get(key), dict) else {}
    spec = member(document, "spec")
    names = member(spec, "names")
    if names.get("plural") == "things":
        names["plural"] = plural
    if member(document, "metadata").get("name") == "things.example.com":
        document["metadata"]["name"] = f"{names.get('plural')}.{spec.get('group')}"


def name_api_service(document, group):
    """Gives an APIService a group of its own, the name that follows from it, and the Service that a CA bundle needs."""
    spec, metadata = document.get("spec"), document.get("metadata")
    if isinstance(spec, dict) and spec.get("group") == "thing.example.com":
        spec["group"] = group
    if isinstance(spec, dict) and "caBundle" in spec:
        spec.setdefault("service", {"namespace": "default", "name": "thing", "port": 80})
    if isinstance(spec, dict) and isinstance(metadata, dict) and metadata.get("name") == "v1.thing.example.com":
        metadata["name"] = f"{spec.get('version')}.{spec.get('group')}"


def reach(site):
    """Returns a new sample, and the object in it that holds the field."""
    document = holder = sample(site.kind)
    for step in site.route:
        key, field, owner = step
        choices = CHOICES.get(owner, "").split()
        for other in choices if key in choices else ():
            if other != key:
                holder.pop(other, None)
        if owner == "MetricSpec" and key in choices:
            holder["type"] = key[0].upper() + key[1:]
        if owner == "AppArmorProfile" and key == "localhostProfile":
            holder["type"] = "Localhost"
        if key in SIDECAR_FIELDS and any(other[0] == "initContainers" for other in site.route):
            holder["restartPolicy"] = "Always"
        if key == "recursiveReadOnly":
            holder["readOnly"] = True
        if key == "loadBalancerSourceRanges":
            holder["type"] = "LoadBalancer"
        if step is site.route[-1]:
            return document, holder
        if not holder.get(key):
            holder[key] = make_value(site.kind, step, 0)
        holder = holder[key][0] if "items" in field else holder[key]


def with_value(site, value):
    document, holder = reach(site)
    holder[site.route[-1][0]] = value
    return document


def with_size(site, count, length):
    """Returns a sample whose field has `count` entries, and strings of `length` bytes."""
    document, holder = reach(site)
    key, field, owner = step = site.route[-1]
    there = holder.get(key) if "maxItems" in field or "maxProperties" in field else None
    value = make_value(site.kind, step, 1, max(count - len(there or ()), 0 if there else 1), length)
    holder[key] = value if not there else there + value if isinstance(there, list) else {**there, **value}
    if owner in ("ServiceSpec", "EndpointSubset") and key == "ports":
        holder[key][0]["name"] = "first"
    if key == "requests" and site.route[-2][2] == "Container":
        holder["limits"] = holder[key]  # a request for a device needs an equal limit
    if key == "volumes":
        holder["containers"][0]["volumeMounts"] = [{"name": v["name"], "mountPath": "/" + v["name"]} for v in holder[key]]
    if key == "matchLabels" and len(site.route) == 3 and "template" in document.get("spec", {}):
        document["spec"]["template"].setdefault("metadata", {})["labels"] = holder[key]
    return document


def with_number(site, number):
    """Returns a sample with this number. Its pods are so large that only a few of thousands fit."""
    document = with_value(site, number)
    if site.route[-1][0] in ("replicas", "parallelism", "completions"):
        for spec in pod_specs(document):
            spec["containers"][0]["resources"] = {"requests": {"cpu": "900m"}}
    return document


def longest(field):
    item = item_of(field)
    if "maxLength" not in item or "enum" in item:
        return 0
    return FORMATS.get(item.get("x-shoal-format"), FORMATS[None])[0] or item["maxLength"]
