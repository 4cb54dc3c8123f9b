apiVersion: v1
kind: Pod
metadata:
  name: a
spec:
  containers: []
metadata:
  name: b
