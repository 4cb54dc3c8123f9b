apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: kept}
provisioner: disk.shoal.dev
reclaimPolicy: Retain
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: share}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], mountOptions: [vers=4.1], nfs: {server: 192.0.2.1, path: /a}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: kept, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: a, image: {reference: "a:1"}}, {name: b, hostPath: {path: /a}}]
  containers: [{name: main, image: "web:1", volumeMounts: [{name: data, mountPath: /data, subPath: a}, {name: a, mountPath: /a}]}]
