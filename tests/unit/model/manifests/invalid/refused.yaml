apiVersion: v1
kind: Pod
metadata: {generateName: a-, ownerReferences: [{uid: x}], finalizers: [x]}
spec:
  hostPID: true
  hostNetwork: true
  securityContext: {sysctls: [{name: kernel.panic, value: "1"}, {name: net.ipv4.tcp_rmem, value: "1 2 3"}]}
  shareProcessNamespace: true
  activeDeadlineSeconds: 0
  readinessGates: [{}]
  runtimeClassName: gvisor
  containers:
  - name: a
    image: a
    tty: true
    envFrom: [{configMapRef: {name: a}}]
    env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: b}}}]
    securityContext: {seccompProfile: {type: Localhost, localhostProfile: ../a.json}}
  volumes: [{name: v}]
