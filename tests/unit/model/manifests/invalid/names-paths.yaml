apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: a
    image: "a:1"
    securityContext: {capabilities: {add: [NET_ADMN, flying]}}
    volumeMounts: [{name: v, mountPath: "data"}, {name: v, mountPath: /}, {name: v, mountPath: /a/../b}]
  volumes:
  - {name: v, hostPath: {path: ../etc, type: Folder}}
