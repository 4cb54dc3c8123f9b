"""The largest CSI volumes must reach a driver intact, and the statuses that sidecars write must do no harm.

tests/lib/csi_driver.py runs on the first node. The test plays the attacher and the resizer.
"""
import json
import os
import pathlib

from amplifiers import template
from unlisted import PODS, each_extreme

DRIVER = "disk.test.example"
CALLS = pathlib.Path(os.environ["MACHINES_DIR"], "shared/disks/calls")
STORAGE = "/apis/storage.k8s.io/v1"
VOLUMES = "/api/v1/persistentvolumes"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
SECRETS = "/api/v1/namespaces/default/secrets"
TIME = "2024-01-01T00:00:00Z"
ERROR = {"time": TIME, "message": "a", "errorCode": 5}
ATTACHMENT_STATUS = {"attached": True, "attachmentMetadata": {"a": "b"}, "attachError": ERROR, "detachError": ERROR}
CLAIM_STATUS = {"capacity": {"storage": "1Mi"}, "allocatedResources": {"storage": "1Gi"},
                "allocatedResourceStatuses": {"storage": "NodeResizePending"},
                "modifyVolumeStatus": {"status": "Pending", "targetVolumeAttributesClassName": "a"},
                "conditions": [{"type": "FileSystemResizePending", "status": "True", "lastTransitionTime": TIME}]}
TEXT = "a" * 4096


def entries(count, value):
    return {f"k{i}": value for i in range(count)}


def create(cluster, url, name, **fields):
    status, text = cluster.call("POST", url, {"metadata": {"name": name}, **fields})
    if status != 201:
        cluster.fail(f"{url}/{name} was rejected: {text[:300]}")


def expect_call(cluster, method, **wanted):
    """Waits until the driver has received all of these values. It may get further entries in a map."""
    def has(call, key, value):
        return value.items() <= call.get(key, {}).items() if isinstance(value, dict) else call.get(key) == value

    def is_called():
        calls = map(json.loads, CALLS.read_text().split("\n")[:-1] if CALLS.exists() else ())
        return any(call["method"] == method and all(has(call, *item) for item in wanted.items()) for call in calls)
    cluster.wait(method, is_called)


def attachments(cluster):
    return [f"{STORAGE}/volumeattachments/{item['metadata']['name']}" for item in cluster.get(STORAGE + "/volumeattachments")["items"]
            if item["spec"]["attacher"] == DRIVER]


def start_pod(cluster, name, source):
    container = {"volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    create(cluster, PODS, name, spec=template(container, volumes=[{"name": "v", **source}],
                                              nodeSelector={"kubernetes.io/hostname": cluster.agents[0].name})["spec"])


def remove(cluster, url):
    cluster.call("DELETE", url)
    cluster.wait(f"the deletion of {url}", lambda: cluster.call("GET", url)[0] == 404)


def inline(cluster, name, values):
    start_pod(cluster, name, {"csi": {"driver": DRIVER, "fsType": TEXT, "volumeAttributes": values,
                                      "nodePublishSecretRef": {"name": name}}})
    expect_call(cluster, "NodePublishVolume", context=values, secrets=values)
    remove(cluster, f"{PODS}/{name}")


def persistent(cluster, name, handle, values, use):
    """Calls `use` with the URLs of the VolumeAttachment and the PVC while a pod has the volume."""
    size, secret = {"storage": "1Gi"}, {"name": name, "namespace": "default"}
    common = {"accessModes": ["ReadWriteOnce"], "storageClassName": "driver"}
    create(cluster, VOLUMES, name, spec={**common, "capacity": size, "mountOptions": list(values.values())[:32], "csi": {
        "driver": DRIVER, "volumeHandle": handle, "fsType": TEXT, "volumeAttributes": values,
        "nodeStageSecretRef": secret, "nodePublishSecretRef": secret, "nodeExpandSecretRef": secret}})
    create(cluster, CLAIMS, name, spec={**common, "volumeName": name, "resources": {"requests": size}})
    start_pod(cluster, name, {"persistentVolumeClaim": {"claimName": name}})
    cluster.wait("the VolumeAttachment", lambda: attachments(cluster))
    attachment = attachments(cluster)[0]
    cluster.patch(attachment + "/status", "merge-patch+json", {"status": {"attached": True, "attachmentMetadata": values}})
    expect_call(cluster, "NodeStageVolume", id=handle, context=values, publish_context=values, secrets=values)
    use(attachment, f"{CLAIMS}/{name}")
    cluster.patch(attachment + "/status", "json-patch+json", [{"op": "replace", "path": "/status", "value": {"attached": True}}])
    remove(cluster, f"{PODS}/{name}")
    cluster.wait("the detachment", lambda: not attachments(cluster))
    remove(cluster, f"{CLAIMS}/{name}")
    remove(cluster, f"{VOLUMES}/{name}")


def run(cluster, full):
    def write_statuses(attachment, claim):
        expect_call(cluster, "NodePublishVolume", id="thing")
        for url, status in ((attachment, ATTACHMENT_STATUS), (claim, CLAIM_STATUS)):
            codes = [cluster.patch(url + "/status", "json-patch+json", [{"op": "replace", "path": "/status", "value": extreme}])[0]
                     for extreme in each_extreme(cluster, url + "/status", status, full)]
            if codes.count(200) < len(codes) / 4:
                cluster.fail(f"few statuses were stored: {codes}")

    cluster.doing = "registering a CSI driver"
    create(cluster, STORAGE + "/csidrivers", DRIVER, spec={
        "podInfoOnMount": True, "volumeLifecycleModes": ["Persistent", "Ephemeral"],
        "tokenRequests": [{"audience": f"a{i}".ljust(4096, "a"), "expirationSeconds": 1 << 32} for i in range(16)]})
    cluster.wait("the driver", lambda: DRIVER in cluster.call("GET", STORAGE + "/csinodes")[1])
    for name, handle, values, use in (("longest", TEXT, entries(60, TEXT), lambda *_: None),
                                      ("most", "thing", entries(1000, "a"), write_statuses)):
        create(cluster, SECRETS, name, stringData=values)
        cluster.doing = f"an inline CSI volume with the {name} attributes"
        inline(cluster, name, values)
        cluster.doing = f"a CSI PersistentVolume with the {name} attributes"
        persistent(cluster, name, handle, values, use)
        cluster.call("DELETE", f"{SECRETS}/{name}")
        cluster.check()
    cluster.call("DELETE", f"{STORAGE}/csidrivers/{DRIVER}")
