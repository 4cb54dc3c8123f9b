configmaps:
  object: {data: {a: b}}
  change: {data: {a: c}}
  mutate: [full]
  variants:
    bad-key: {data: {a/b: c}}
    same-key: {binaryData: {a: YQ==}}
    mutable: {immutable: false}
    full: {immutable: true, data: {empty: "", text: "é\n"}, binaryData: {b: AP8=}}

secrets:
  object: {data: {a: Yg==}}
  change: {data: {a: Yw==}}
  updates:
    type: {type: example.com/other}
  mutate: [full]
  variants:
    tls-without-keys: {type: kubernetes.io/tls}
    basic-auth-without-keys: {type: kubernetes.io/basic-auth}
    bad-docker-config: {type: kubernetes.io/dockerconfigjson, stringData: {.dockerconfigjson: "{"}}
    full: {type: example.com/a, immutable: true, stringData: {a: c}, data: {b: AP8=}}

persistentvolumeclaims:
  object: {spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  settled: Pending
  change: {metadata: {annotations: {a: b}}}
  updates:
    access-modes: {spec: {accessModes: [ReadWriteMany]}}
    smaller: {spec: {resources: {requests: {storage: 1Mi}}}}
  mutate: [full, csi]
  variants:
    csi: {spec: {volumeAttributesClassName: a}}
    snapshot: {spec: {dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: a}}}
    full:
      spec:
        storageClassName: a
        volumeMode: Filesystem
        volumeName: a
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: 1Gi}}

persistentvolumes:
  object:
    spec:
      storageClassName: unused
      accessModes: [ReadWriteMany]
      capacity: {storage: 1Gi}
      nfs: {server: 192.0.2.1, path: /a}
  settled: Available
  change: {spec: {capacity: {storage: 2Gi}}}
  updates:
    source: {spec: {nfs: {path: /b}}}
  mutate: [full, csi]
  variants:
    csi:
      spec:
        nfs: null
        volumeAttributesClassName: a
        csi:
          driver: a.example.com
          volumeHandle: a
          readOnly: true
          fsType: ext4
          volumeAttributes: {a: b}
          controllerPublishSecretRef: {name: a, namespace: b}
          nodeStageSecretRef: {name: a, namespace: b}
          nodePublishSecretRef: {name: a, namespace: b}
          controllerExpandSecretRef: {name: a, namespace: b}
          nodeExpandSecretRef: {name: a, namespace: b}
    host-path: {spec: {nfs: null, hostPath: {path: /tmp/a}}}
    full:
      spec:
        persistentVolumeReclaimPolicy: Retain
        mountOptions: [hard]
        capacity: {storage: 1Gi}
        nfs: {server: 192.0.2.1, path: /a}

storageclasses.v1.storage.k8s.io:
  object: {provisioner: kubernetes.io/no-provisioner}
  change: {allowVolumeExpansion: true}
  updates:
    reclaim-policy: {reclaimPolicy: Retain}
  mutate: [full, csi]
  variants:
    csi:
      provisioner: a.example.com
      parameters: {a: b}
      mountOptions: [noatime]
      allowedTopologies: [{matchLabelExpressions: [{key: a, values: [b]}]}]
    full: {provisioner: example.com/a, reclaimPolicy: Retain, volumeBindingMode: WaitForFirstConsumer, parameters: {a: b}}

csidrivers.v1.storage.k8s.io:
  object: {spec: {podInfoOnMount: true}}
  change: {spec: {storageCapacity: true}}
  updates:
    attach-required: {spec: {attachRequired: false}}
    modes: {spec: {volumeLifecycleModes: [Ephemeral]}}
  mutate: [full]
  variants:
    same-audience: {spec: {tokenRequests: [{audience: a}, {audience: a}]}}
    full:
      spec:
        attachRequired: false
        podInfoOnMount: true
        storageCapacity: true
        volumeLifecycleModes: [Ephemeral]
        fsGroupPolicy: File
        tokenRequests: [{audience: a, expirationSeconds: 600}]
        requiresRepublish: true
        seLinuxMount: true

csinodes.v1.storage.k8s.io:
  object: {spec: {drivers: [{name: a.example.com, nodeID: a, topologyKeys: [a]}]}}
  change: {metadata: {annotations: {a: b}}}
  updates:
    node-id: {spec: {drivers: [{name: a.example.com, nodeID: b, topologyKeys: [a]}]}}
  mutate: [full]
  variants:
    same-name: {spec: {drivers: [{name: a.example.com, nodeID: a}, {name: a.example.com, nodeID: b}]}}
    full: {spec: {drivers: [{name: a.example.com, nodeID: a, topologyKeys: [example.com/a], allocatable: {count: 0}}]}}

csistoragecapacities.v1.storage.k8s.io:
  object: {storageClassName: a, capacity: 1Gi}
  change: {capacity: 2Gi}
  updates:
    class: {storageClassName: b}
    topology: {nodeTopology: {matchLabels: {a: b}}}
  mutate: [full]
  variants:
    everywhere: {nodeTopology: {}}
    full: {storageClassName: a, nodeTopology: {matchLabels: {a: b}}, capacity: 1Gi, maximumVolumeSize: 1Mi}

volumeattachments.v1.storage.k8s.io:
  object: &attachment {spec: {attacher: a.example.com, nodeName: a, source: {persistentVolumeName: a}}}
  change: {metadata: {annotations: {a: b}}}
  status:
    attached: true
    attachmentMetadata: {a: b}
    attachError: &error {time: "2024-01-01T00:00:00Z", message: a}
    detachError: *error
  updates:
    node: {spec: {nodeName: b}}
  mutate: [full]
  variants:
    full: *attachment

volumeattributesclasses.v1.storage.k8s.io:
  object: &class {driverName: a.example.com, parameters: {a: b}}
  change: {metadata: {annotations: {a: b}}}
  updates:
    driver: {driverName: b.example.com}
    parameters: {parameters: {a: c}}
  mutate: [full]
  variants:
    full: *class
