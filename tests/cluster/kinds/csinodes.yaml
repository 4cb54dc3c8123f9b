apiVersion: storage.k8s.io/v1
kind: CSINode
metadata:
  name: thing
  labels: {app: thing}
spec:
  drivers: [{name: thing.example, nodeID: thing}]
