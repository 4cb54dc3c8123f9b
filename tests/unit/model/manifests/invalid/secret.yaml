apiVersion: v1
kind: Secret
metadata: {name: tls}
type: kubernetes.io/tls
data: {tls.crt: YQ==}
---
apiVersion: v1
kind: Secret
metadata: {name: plain}
data: {a: not base64, "b/c": YQ==}
---
apiVersion: v1
kind: Secret
metadata: {name: token}
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: Secret
metadata: {name: pull}
type: kubernetes.io/dockerconfigjson
stringData: {.dockerconfigjson: "auths"}
---
apiVersion: v1
kind: Pod
metadata: {name: uses}
spec:
  volumes:
  - {name: one, secret: {name: db}}
  - {name: two, downwardAPI: {items: [{path: a, fieldRef: {fieldPath: status.podIP}}, {path: b, resourceFieldRef: {resource: limits.cpu}}, {path: c}]}}
  - name: three
    projected:
      sources:
      - {serviceAccountToken: {path: token}}
      - {secret: {name: a}, configMap: {name: b}}
      - {}
  containers:
  - name: c
    image: r.example/x:1
    envFrom: [{prefix: A_}]
    env:
    - {name: A, valueFrom: {resourceFieldRef: {resource: limits.gpu}}}
    - {name: B, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1m}}}
    - {name: C, valueFrom: {resourceFieldRef: {containerName: d, resource: limits.memory}}}
