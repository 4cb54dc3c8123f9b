apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata:
  name: thing
  labels: {app: thing}
spec: {attacher: thing.example, nodeName: thing, source: {persistentVolumeName: thing}}
