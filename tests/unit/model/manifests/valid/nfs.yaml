apiVersion: v1
kind: PersistentVolume
metadata: {name: checkpoints}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteMany]
  mountOptions: [hard, nfsvers=4.1, noatime, "rsize=1048576"]
  nfs: {server: files.example.com, path: /export/checkpoints}
---
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  volumes: [{name: data, nfs: {server: 192.0.2.1, path: /data, readOnly: true}}]
  containers: [{name: main, image: example/reader:1, volumeMounts: [{name: data, mountPath: /data}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: copy}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
  dataSource: {kind: PersistentVolumeClaim, name: data}
  dataSourceRef: {apiGroup: "", kind: PersistentVolumeClaim, name: data}
