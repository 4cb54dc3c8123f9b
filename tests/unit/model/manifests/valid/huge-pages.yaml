apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: a
    image: a
    resources: {limits: {hugepages-2Mi: 2048Ki, hugepages-1Gi: 2Gi, memory: 1Gi}}
    env: [{name: PAGES, valueFrom: {resourceFieldRef: {resource: limits.hugepages-1Gi, divisor: 1Gi}}}]
  volumes:
  - {name: small, emptyDir: {medium: HugePages-2Mi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: a}
spec: {hard: {hugepages-2Mi: 1Gi, requests.hugepages-1Gi: 4Gi}}
