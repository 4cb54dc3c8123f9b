#!/usr/bin/python3
"""Usage: csi_controller.py DISKS

Does for csi_driver.py what external-provisioner, external-attacher and external-resizer do, through the local API. Appends
each attachment and detachment to DISKS/attachments, with the nodes that have the volume afterward.
"""

import http.client
import json
import os
import shutil
import socket
import sys
import time

NAME = "disk.test.example"
DISKS = sys.argv[1]
STORAGE = "/apis/storage.k8s.io/v1"
FINALIZER = "external-attacher/disk-test-example"


def call(method, path, body=None):
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect("/run/shoal/shoal.sock")
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    connection.request(method, path, body and json.dumps(body), {"Content-Type": kind})
    response = connection.getresponse()
    text = response.read()
    connection.close()
    if response.status >= 300:
        raise OSError(f"{method} {path}: {text}")
    return json.loads(text)


def provision(claim, volumes):
    metadata, spec = claim["metadata"], claim["spec"]
    name = f"pvc-{metadata['uid']}"
    if name in volumes or spec.get("volumeName") or metadata.get("annotations", {}).get("volume.kubernetes.io/storage-provisioner") != NAME:
        return
    for directory in "data", "attached":
        os.makedirs(f"{DISKS}/{metadata['name']}/{directory}", exist_ok=True)
    secret = {"name": "disk", "namespace": "default"}
    call("POST", "/api/v1/persistentvolumes", {
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": NAME}},
        "spec": {
            "accessModes": spec["accessModes"], "capacity": spec["resources"]["requests"], "mountOptions": ["noatime"],
            "storageClassName": spec["storageClassName"], "persistentVolumeReclaimPolicy": "Delete",
            "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **{key: metadata[key] for key in ("name", "namespace", "uid")}},
            "csi": {"driver": NAME, "volumeHandle": metadata["name"], "fsType": "ext4", "volumeAttributes": {"tier": "fast"},
                    "nodeStageSecretRef": secret, "nodeExpandSecretRef": secret},
        },
    })


def resize(claim, volumes):
    volume, wanted = volumes.get(claim["spec"].get("volumeName")), claim["spec"]["resources"]["requests"]
    if volume is None or volume["spec"]["capacity"] == wanted:
        return
    path = f"/api/v1/namespaces/{claim['metadata']['namespace']}/persistentvolumeclaims/{claim['metadata']['name']}/status"

    def report(state, condition):
        call("PATCH", path, {"status": {"allocatedResources": wanted, "allocatedResourceStatuses": {"storage": state},
                                        "conditions": [{"type": condition, "status": "True"}]}})

    report("ControllerResizeInProgress", "Resizing")
    call("PATCH", f"/api/v1/persistentvolumes/{volume['metadata']['name']}", {"spec": {"capacity": wanted}})
    report("NodeResizePending", "FileSystemResizePending")


def attach(attachment, volumes):
    metadata, spec = attachment["metadata"], attachment["spec"]
    path = f"{STORAGE}/volumeattachments/{metadata['name']}"
    if "deletionTimestamp" not in metadata and attachment.get("status", {}).get("attached"):
        return
    handle = volumes[spec["source"]["persistentVolumeName"]]["spec"]["csi"]["volumeHandle"]
    directory = f"{DISKS}/{handle}/attached"
    if "deletionTimestamp" in metadata:
        shutil.rmtree(f"{directory}/{metadata['annotations']['csi.alpha.kubernetes.io/node-id']}", ignore_errors=True)
        patch = path, {"metadata": {"finalizers": None}}
    else:
        node = call("GET", f"{STORAGE}/csinodes/{spec['nodeName']}")["spec"]["drivers"][0]["nodeID"]
        call("PATCH", path, {"metadata": {"finalizers": [FINALIZER], "annotations": {"csi.alpha.kubernetes.io/node-id": node}}})
        os.makedirs(f"{directory}/{node}", exist_ok=True)
        patch = f"{path}/status", {"status": {"attached": True, "attachmentMetadata": {"device": "/dev/xvdb"}}}
    with open(f"{DISKS}/attachments", "a") as log:
        print(handle, *sorted(os.listdir(directory)), file=log)
    call("PATCH", *patch)


def reclaim(volume, _volumes):
    if volume.get("status", {}).get("phase") == "Released":
        shutil.rmtree(f"{DISKS}/{volume['spec']['csi']['volumeHandle']}", ignore_errors=True)
        call("DELETE", f"/api/v1/persistentvolumes/{volume['metadata']['name']}")


while True:
    try:
        by_name = {volume["metadata"]["name"]: volume for volume in call("GET", "/api/v1/persistentvolumes")["items"]}
        claims = call("GET", "/api/v1/persistentvolumeclaims")["items"]
        attachments = call("GET", f"{STORAGE}/volumeattachments")["items"]
        # external-provisioner deletes no volume that is still attached.
        attached = {attachment["spec"]["source"]["persistentVolumeName"] for attachment in attachments}
        detached = [volume for name, volume in by_name.items() if name not in attached]
        for step, objects in (provision, claims), (resize, claims), (attach, attachments), (reclaim, detached):
            for item in objects:
                step(item, by_name)
    except (OSError, KeyError) as error:
        print(repr(error), flush=True)
    time.sleep(0.3)
