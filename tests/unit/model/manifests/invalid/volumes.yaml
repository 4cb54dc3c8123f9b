apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: nothing}
spec: {}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: block}
spec:
  accessModes: [ReadWriteOncePod, ReadSometimes]
  volumeMode: Block
  dataSource: {kind: VolumeSnapshot, name: monday}
  resources: {requests: {storage: 500m}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: nowhere}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /mnt/x}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: cloud}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  awsElasticBlockStore: {volumeID: vol-1}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: driver}
spec:
  capacity: {storage: 0}
  accessModes: [ReadWriteOnce]
  csi: {driver: ebs.csi.aws.com, volumeHandle: vol-1}
---
apiVersion: v1
kind: Pod
metadata: {name: wrong}
spec:
  containers: [{name: a, image: a, resources: {requests: {storage: 1Gi}}}]
  volumes: [{name: a, emptyDir: {}, persistentVolumeClaim: {claimName: Data}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: copy}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
  volumeName: mine
  dataSource: {kind: PersistentVolumeClaim, name: data}
  dataSourceRef: {kind: PersistentVolumeClaim, name: other}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: foreign}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
  dataSourceRef: {kind: PersistentVolumeClaim, name: data, namespace: other}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: old}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteMany]
  mountOptions: [nfsvers=3, timeo=soon, hard=1, "ro,exec", sec=krb5]
  nfs: {server: files, path: /export}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: odd}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteMany]
  nfs: {server: "a,b", path: export}
---
apiVersion: v1
kind: Pod
metadata: {name: port}
spec:
  containers: [{name: a, image: a}]
  volumes:
  - {name: a, nfs: {server: "files:2049", path: /export}}
  - name: b
    ephemeral:
      volumeClaimTemplate:
        spec:
          accessModes: [ReadWriteOnce]
          resources: {requests: {storage: 1Gi}}
          dataSource: {kind: PersistentVolumeClaim, name: data}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: monday}
spec: {source: {persistentVolumeClaimName: data}}
---
apiVersion: v1
kind: Pod
metadata: {name: pictures}
spec:
  containers: [{name: a, image: a}]
  volumes:
  - {name: nothing, image: {pullPolicy: Sometimes}}
  - {name: wrong, image: {reference: 'Models:1'}}
  - {name: both, image: {reference: 'models:1'}, emptyDir: {}}
---
apiVersion: v1
kind: Pod
metadata: {name: driver}
spec:
  hostUsers: false
  volumes: [{name: a, emptyDir: {}}]
  containers:
  - {name: a, image: a, volumeMounts: [{name: a, mountPath: /a, mountPropagation: Bidirectional}]}
  - {name: b, image: a, securityContext: {privileged: true}, volumeMounts: [{name: a, mountPath: /a, mountPropagation: Bidirectional}]}
  - {name: c, image: a, volumeMounts: [{name: a, mountPath: /a, mountPropagation: ContainerToHost}]}
