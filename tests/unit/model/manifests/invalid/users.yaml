apiVersion: v1
kind: Pod
metadata: {name: users}
spec:
  hostUsers: false
  hostNetwork: true
  hostPID: true
  hostIPC: true
  securityContext: {runAsUser: 65536, runAsGroup: 1, fsGroup: 70000, supplementalGroups: [7, 65536]}
  initContainers:
  - {name: a, image: a, securityContext: {runAsGroup: 65536}}
  containers:
  - {name: b, image: a, securityContext: {runAsUser: 65535}}
  - {name: c, image: a, securityContext: {runAsUser: 100000}}
