apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: thing
  labels: {app: thing}
provisioner: shoal.dev/disk
