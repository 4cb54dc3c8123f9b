"""Fills in a template from the environment, applies it as the pod's service account, and waits: apply.py FILE

It succeeds when the Job is complete or the Deployment is rolled out, and fails if they do.
"""

import os
import string
import sys
import time
from pathlib import Path

import requests
import yaml

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")

manifest = string.Template(Path(sys.argv[1]).read_text()).substitute(os.environ)
wanted = yaml.safe_load(manifest)
name = f"{wanted['kind'].lower()}s/{wanted['metadata']['name']}"
url = f"https://kubernetes.default.svc/apis/{wanted['apiVersion']}/namespaces/{(ACCOUNT / 'namespace').read_text()}/{name}"


def call(method, **arguments):
    headers = {"Authorization": "Bearer " + (ACCOUNT / "token").read_text(), "Content-Type": "application/apply-patch+yaml"}
    response = requests.request(method, url, headers=headers, verify=str(ACCOUNT / "ca.crt"), timeout=60, **arguments)
    if not response.ok:
        sys.exit(response.text)
    return response.json()


generation = call("PATCH", params={"fieldManager": "pipeline", "force": "true"}, data=manifest)["metadata"]["generation"]
while True:
    time.sleep(2)
    status = call("GET").get("status", {})
    if wanted["kind"] == "Deployment" and status.get("observedGeneration", 0) < generation:
        continue
    for condition in status.get("conditions", []):
        match condition:
            case {"type": "Complete", "status": "True"} | {"reason": "NewReplicaSetAvailable"}:
                print(name, "is done")
                sys.exit(0)
            case {"type": "Failed", "status": "True"} | {"reason": "ProgressDeadlineExceeded"}:
                sys.exit(f"{name}: {condition['message']}")
