apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: thing
  labels: {app: thing}
spec:
  tokenRequests: [{audience: thing}]
