"""Finds the resources that a server offers."""
import dataclasses

# kube-apiserver has no counterpart of these groups: one is Shoal's own, and metrics-server serves the other.
UNCOMPARED_GROUPS = ("shoal.dev", "metrics.k8s.io")
# These groups exist only while their scenarios run.
UNCOMPARED_GROUPS += ("admission.example.com", "definitions.example.com", "aggregated.example.com")


@dataclasses.dataclass
class Resource:
    api_version: str
    entry: dict
    subresources: dict  # The discovery entries, by name.

    @property
    def name(self):
        """Returns a name such as "pods" or "deployments.v1.apps"."""
        group, _, version = self.api_version.rpartition("/")
        return f"{self.entry['name']}.{version}.{group}" if group else self.entry["name"]

    def collection(self, namespace):
        prefix = "/apis/" if "/" in self.api_version else "/api/"
        scope = f"/namespaces/{namespace}" if namespace and self.entry["namespaced"] else ""
        return f"{prefix}{self.api_version}{scope}/{self.entry['name']}"


def resources(client):
    """Returns the resources that have at least one verb, by name."""
    paths = ["/api/v1"] + [f"/apis/{version['groupVersion']}" for group in client.get("/apis")["body"]["groups"]
                           if group["name"] not in UNCOMPARED_GROUPS for version in group["versions"]]
    found = {}
    for path in paths:
        listing = client.get(path)["body"]
        entries = {entry["name"]: entry for entry in listing["resources"]}
        for name, entry in entries.items():
            if "/" not in name and entry["verbs"]:
                parts = {other.split("/")[1]: entries[other] for other in entries if other.startswith(name + "/")}
                resource = Resource(listing["groupVersion"], entry, parts)
                found[resource.name] = resource
    return found


def transcript(client):
    """Returns what discovery says, and the responses to requests that belong to no resource."""
    def described(entry):
        return {**entry, "verbs": dict.fromkeys(entry["verbs"], True), "storageVersionHash": None}

    steps = {name: {**described(resource.entry),
                    "subresources": {part: described(entry) for part, entry in resource.subresources.items()}}
             for name, resource in resources(client).items()}
    version = client.get("/version")["body"]
    steps["version"] = {"major": version["major"], "minor": version["minor"]}
    for path in ("/api", "/apis/apps", "/apis/autoscaling", "/apis/absent.example.com", "/apis/apps/v9", "/api/v1/absent",
                 "/healthz", "/livez", "/readyz"):
        steps[f"get:{path}"] = client.get(path)
    aggregated = client.get("/apis", accept="application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
                                            "application/json")
    steps["aggregated"] = {"kind": aggregated["body"]["kind"]}
    steps["bad-token"] = type(client)(client.host, "wrong").get("/api/v1/namespaces")
    return steps
