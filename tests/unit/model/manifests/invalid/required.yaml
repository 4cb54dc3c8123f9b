apiVersion: apps/v1
kind: Deployment
metadata: {labels: {a: b}}
spec: {}
---
apiVersion: v1
kind: Pod
metadata: {name: ""}
spec:
  containers: []
---
apiVersion: v1
kind: Pod
---
apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - image: ""
    ports: [{hostPort: 80}, {containerPort: 0}]
    env: [{value: a}]
    volumeMounts: [{name: ~}]
    livenessProbe: {periodSeconds: 1}
    readinessProbe: {httpGet: {path: /}}
    startupProbe: {exec: {}}
