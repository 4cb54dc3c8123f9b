apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: thing
  labels: {app: thing}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
