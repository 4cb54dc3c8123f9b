# What `get -o yaml` writes.
apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
- apiVersion: v1
  kind: Namespace
  metadata: {name: prod}
- apiVersion: v1
  kind: Pod
  metadata: {name: a, namespace: prod}
  spec: {containers: [{name: a, image: a}]}
