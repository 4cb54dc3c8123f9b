# What subPath, subPathExpr, hooks and gRPC probes cannot be.
apiVersion: v1
kind: Pod
metadata: {name: parts}
spec:
  imagePullSecrets: [{name: Not_a_name}, {}]
  securityContext: {fsGroup: -1, fsGroupChangePolicy: Sometimes}
  volumes: [{name: v, emptyDir: {}}]
  containers:
  - name: a
    image: a:1
    volumeMounts:
    - {name: v, mountPath: /a, subPath: ../secret}
    - {name: v, mountPath: /b, subPath: a, subPathExpr: b}
    - {name: v, mountPath: /c, subPathExpr: /$(HOME)}
    readinessProbe: {grpc: {port: http}}
    lifecycle:
      postStart: {exec: {command: [a]}, sleep: {seconds: 1}}
      preStop: {}
  - name: b
    image: b:1
    livenessProbe: {grpc: {port: 0}, tcpSocket: {port: 1}}
    lifecycle:
      preStop: {httpGet: {port: nowhere}}
      postStart: {tcpSocket: {port: 1}}
      stopSignal: SIGINT
---
apiVersion: v1
kind: Pod
metadata: {name: unknown-variable}
spec:
  volumes: [{name: v, emptyDir: {}}]
  containers:
  - name: a
    image: a:1
    env: [{name: POD, value: x}]
    volumeMounts: [{name: v, mountPath: /a, subPathExpr: $(POD)/$(POOD)}]
