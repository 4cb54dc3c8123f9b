apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disk.example}
spec: {attachRequired: true, storageCapacity: true, volumeLifecycleModes: [Persistent, Ephemeral], tokenRequests: [{audience: a}]}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: m0}
spec: {drivers: [{name: disk.example, nodeID: a, topologyKeys: [zone], allocatable: {count: 1}}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata: {name: a}
storageClassName: disk
nodeTopology: {matchLabels: {zone: a}}
capacity: 1Gi
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: fast}
driverName: disk.example
parameters: {iops: "100"}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: disk.example
parameters: {type: ssd}
mountOptions: [noatime]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOncePod]
  storageClassName: disk
  mountOptions: [noatime]
  csi: {driver: disk.example, volumeHandle: a, fsType: ext4, volumeAttributes: {a: b}, nodeStageSecretRef: {name: a, namespace: b}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: a, annotations: {shoal.dev/node-id: "0000000000000001"}}
spec: {attacher: disk.example, nodeName: m0, source: {persistentVolumeName: disk}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: disk, accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: data}}
  - {name: inline, csi: {driver: disk.example, fsType: ext4, readOnly: false, nodePublishSecretRef: {name: a}}}
  containers: [{name: main, image: "web:1"}]
