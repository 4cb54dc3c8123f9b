apiVersion: v1
kind: ConfigMap
metadata: {name: a, finalizers: [example.com/a]}
data: {a: "1"}
---
fuzz: json
apiVersion: v1
kind: ConfigMap
metadata: {name: a}
patch:
- {op: test, path: /data/a, value: "1"}
- {op: copy, from: /data, path: /metadata/labels}
- {op: move, from: /data/a, path: /data/b}
- {op: add, path: /metadata/finalizers/-, value: example.com/b}
- {op: remove, path: /metadata/finalizers/0}
---
{fuzz: foreground, apiVersion: v1, kind: ConfigMap, metadata: {name: a}}
