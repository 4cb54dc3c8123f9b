apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata:
  name: thing
  labels: {app: thing}
driverName: thing.example
parameters: {a: b}
