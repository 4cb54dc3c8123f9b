apiVersion: v1
kind: Pod
metadata:
  name: a
  lables: {a: b}
spec:
  restartpolicy: Always
  image: a
  replicas: 3
  containers:
  - name: a
    image: a
    imagePullPolcy: Always
    port: 80
    nodeSelector: {a: b}
    zzz: 1
labels: {}
