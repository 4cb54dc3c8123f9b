# The objects that save-backup and save-data record. The pod uses the host's busybox, so that its image is tiny.
{apiVersion: v1, kind: Secret, metadata: {name: word}, stringData: {WORD: sesame}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: color}, data: {COLOR: blue}}
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 80}]}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: fishes.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Fish, plural: fishes}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {fins: {type: integer}}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates:
    - metadata: {name: plain}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
    - metadata: {name: dedicated, annotations: {shoal.dev/filesystem: dedicated}}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      nodeSelector: {disk: ssd}
      volumes: [{name: busybox, hostPath: {path: /usr/bin/busybox}}]
      containers:
        - name: main
          image: tiny:1
          command: [/busybox, sleep, "9999"]
          envFrom: [{secretRef: {name: word}}, {configMapRef: {name: color}}]
          volumeMounts: [{name: busybox, mountPath: /busybox, readOnly: true}, {name: plain, mountPath: /plain}, {name: dedicated, mountPath: /dedicated}]
