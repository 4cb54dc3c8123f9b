apiVersion: v1
kind: PersistentVolume
metadata:
  name: thing
  labels: {app: thing}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  hostPath: {path: /var/lib/thing}
