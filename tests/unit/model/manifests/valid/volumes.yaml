apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  annotations: {volume.beta.kubernetes.io/storage-class: gp2}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 8192Mi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeMode: Filesystem
  selector: {matchLabels: {disk: fast}}
  resources: {requests: {storage: 1.5Ti}, limits: {storage: 2Ti}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-1, labels: {disk: fast}}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: manual
  local: {path: /mnt/disk-1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host1]}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: folder}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /mnt/data}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast}
provisioner: kubernetes.io/gce-pd
parameters: {type: pd-ssd}
reclaimPolicy: Retain
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: data}}
  - {name: models, persistentVolumeClaim: {claimName: shared, readOnly: true}}
  containers:
  - name: db
    image: db
    volumeMounts: [{name: data, mountPath: /data, subPath: a/b}, {name: models, mountPath: /models}]
