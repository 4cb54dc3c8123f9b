# No node could start these.
apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: forgot-the-unit
    image: a:1
    resources: {limits: {memory: 128}}
  - name: no-devices
    image: a:1
    volumeMounts: [{name: v, mountPath: /dev/}, {name: v, mountPath: /dev/null}, {name: v, mountPath: /dev/shm}]
  - name: privileged
    image: a:1
    securityContext: {privileged: true}
    volumeMounts: [{name: v, mountPath: /dev}]
  volumes: [{name: v, hostPath: {path: /dev}}]
