apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {"a/b": x, both: x}
binaryData: {both: AAEC, odd: "AAE"}
---
apiVersion: v1
kind: Pod
metadata: {name: b}
spec:
  volumes: [{name: v, configMap: {name: a, items: [{key: k, path: ../k}]}, emptyDir: {}}]
  containers:
  - name: main
    image: r.example/x:1
    env: [{name: X, valueFrom: {configMapKeyRef: {name: a, key: k}, fieldRef: {fieldPath: metadata.name}}}]
