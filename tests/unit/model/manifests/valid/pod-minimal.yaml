apiVersion: v1
kind: Pod
metadata:
  name: one
spec:
  containers:
  - name: main
    image: busybox
