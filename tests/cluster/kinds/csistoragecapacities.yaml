apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata:
  name: thing
  labels: {app: thing}
storageClassName: thing
capacity: 1Gi
