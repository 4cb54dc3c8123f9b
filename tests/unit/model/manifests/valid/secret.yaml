apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: "pässword", user: app}
data:
  user: b3RoZXI=
  cert: |
    AAEC
    AwQF
---
apiVersion: v1
kind: Secret
metadata: {name: tls}
type: kubernetes.io/tls
immutable: true
data: {tls.crt: YQ==, tls.key: Yg==}
---
apiVersion: v1
kind: Secret
metadata: {name: basic}
type: kubernetes.io/basic-auth
stringData: {password: x}
---
apiVersion: v1
kind: Secret
metadata: {name: pull}
type: kubernetes.io/dockerconfigjson
data: {.dockerconfigjson: e30=}
---
apiVersion: v1
kind: Pod
metadata: {name: uses, labels: {app: a}}
spec:
  volumes:
  - {name: key, secret: {secretName: tls, defaultMode: 0400, items: [{key: tls.key, path: key}]}}
  - {name: facts, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}
  - name: all
    projected:
      sources:
      - {secret: {name: db}}
      - {configMap: {name: none, optional: true, items: [{key: a, path: b}]}}
      - {downwardAPI: {items: [{path: memory, resourceFieldRef: {containerName: c, resource: limits.memory, divisor: 1Mi}}]}}
  containers:
  - name: c
    image: r.example/x:1
    envFrom: [{secretRef: {name: db}}]
    env:
    - {name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
    - {name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}}
