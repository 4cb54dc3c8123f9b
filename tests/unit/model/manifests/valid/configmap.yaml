# ConfigMaps, and all ways in which a pod takes them.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {level: debug, app.conf: "a = 1\n", empty: }
binaryData: {bin: AAEC}
immutable: true
---
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  volumes:
  - name: all
    configMap: {name: settings, defaultMode: 0400}
  - name: one
    configMap: {name: other, optional: true, items: [{key: app.conf, path: conf.d/app.conf, mode: 0440}]}
  containers:
  - name: main
    image: r.example/x:1
    envFrom: [{prefix: APP_, configMapRef: {name: settings, optional: true}}]
    env: [{name: LEVEL, valueFrom: {configMapKeyRef: {name: settings, key: level}}}]
    volumeMounts: [{name: all, mountPath: /all}, {name: one, mountPath: /one}]
