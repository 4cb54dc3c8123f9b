apiVersion: v1
kind: LimitRange
metadata: {name: limits}
spec:
  limits:
  - type: Container
    min: {cpu: 100m}
    max: {cpu: 800m, memory: 1Gi}
    default: {memory: 512Mi}
    maxLimitRequestRatio: {memory: 2}
  - {type: PersistentVolumeClaim, min: {storage: 1Gi}, max: {storage: 2Gi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: all}
spec:
  hard:
    requests.cpu: "1"
    limits.memory: 2Gi
    requests.nvidia.com/gpu: 4
    requests.storage: 500Gi
    gold.storageclass.storage.k8s.io/requests.storage: 100Gi
    pods: "10"
    count/deployments.apps: 2
    services.loadbalancers: 0
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: high}
spec:
  hard: {pods: "10"}
  scopes: [NotBestEffort]
  scopeSelector: {matchExpressions: [{operator: In, scopeName: PriorityClass, values: [high]}]}
