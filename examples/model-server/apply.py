"""Applies $MANIFEST as the pod's service account: apply.py apis/apps/v1 deployments/forest"""

import os
import ssl
import sys
import urllib.request

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"


def read(name):
    with open(ACCOUNT + name) as file:
        return file.read()


group, thing = sys.argv[1:]
request = urllib.request.Request(
    f"https://kubernetes.default.svc/{group}/namespaces/{read('namespace')}/{thing}?fieldManager=pipeline&force=true",
    data=os.environ["MANIFEST"].encode(),
    headers={"Authorization": "Bearer " + read("token"), "Content-Type": "application/apply-patch+yaml"},
    method="PATCH",
)
with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=ACCOUNT + "ca.crt")) as answer:
    print(thing, "created" if answer.status == 201 else "configured")
