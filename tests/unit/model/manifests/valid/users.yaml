apiVersion: v1
kind: Pod
metadata: {name: users}
spec:
  hostUsers: false
  hostNetwork: false
  securityContext: {runAsUser: 65535, fsGroup: 0}
  containers: [{name: a, image: a}]
