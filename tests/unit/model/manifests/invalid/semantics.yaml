apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  tolerations:
  - {value: x}
  - {key: a, operator: Exists, value: x}
  - {key: a, operator: Equals}
  - {key: a, tolerationSeconds: 5}
  initContainers:
  - {name: a, image: a, readinessProbe: {exec: {command: [x]}}}
  containers:
  - name: a
    image: a
    ports: [{containerPort: 80, hostPort: 81}, {containerPort: 90, hostPort: 90}, {name: x, containerPort: 1}, {name: x, containerPort: 2}]
    volumeMounts: [{name: v, mountPath: /a}, {name: w, mountPath: /b/}, {name: v, mountPath: //b}]
  - name: b
    image: a
    ports: [{containerPort: 90, hostPort: 90}]
    env: [{name: A, value: a, valueFrom: {fieldRef: {fieldPath: metadata.name}}}, {name: B, valueFrom: {}}, {name: C, valueFrom: {fieldRef: {fieldPath: metadata.nam}}}]
    securityContext: {privileged: true, allowPrivilegeEscalation: false}
    livenessProbe: {exec: {command: [a]}, tcpSocket: {port: 1}, successThreshold: 2}
    readinessProbe: {tcpSocket: {port: http}, terminationGracePeriodSeconds: 3}
  volumes:
  - {name: v, emptyDir: {}, hostPath: {path: /a}}
  - {name: v, emptyDir: {medium: Disk}}
