# Every field is valid by itself, so the checks between fields run.
apiVersion: batch/v1
kind: CronJob
metadata: {name: a-name-that-leaves-no-room-for-the-time-in-the-names-of-jobs}
spec:
  schedule: "@daily"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: zone}
spec:
  schedule: "@every 1h"
  timeZone: Mars/Olympus
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: zone}
spec: {timeZone: Etc/UTC, steps: [{name: s, template: {spec: {containers: [{name: c, image: i}]}}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: host}
spec:
  hostNetwork: true
  hostPID: true
  shareProcessNamespace: true
  dnsConfig: {nameservers: [192.0.2.1]}
  securityContext: {sysctls: [{name: net.ipv4.tcp_syncookies, value: "1"}]}
  volumes: [{name: v}, {name: v}]
  containers: [{name: c, image: i}]
---
apiVersion: v1
kind: Pod
metadata: {name: parts, ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: b}]}
spec:
  affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, matchLabelKeys: [a]}]}}
  volumes: [{name: v, nfs: {server: "a b", path: /}}]
  containers: [{name: c, image: i, lifecycle: {preStop: {httpGet: {port: nowhere}}}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: modes}
spec: {accessModes: [ReadWriteOncePod, ReadWriteOnce], volumeMode: Block, resources: {requests: {storage: 1Gi}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: annotations
  annotations:
    nginx.ingress.kubernetes.io/auth-snippet: http://a.example
    nginx.ingress.kubernetes.io/proxy-body-size: large
    nginx.ingress.kubernetes.io/proxy-read-timeout: long
spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: rules}
spec:
  rules:
    - host: 192.0.2.1
    - http:
        paths:
          - {path: "/a[0-9]+", pathType: Prefix, backend: &web {service: {name: web, port: {number: 80}}}}
          - {path: "/a(/|$)(.*)", pathType: Exact, backend: *web}
