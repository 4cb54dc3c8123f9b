apiVersion: v1
kind: Pod
metadata:
  name: crlf
spec:
  containers:
  - name: a
    image: a:1
