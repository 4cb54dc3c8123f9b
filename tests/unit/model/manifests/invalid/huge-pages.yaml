apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - {name: alone, image: a, resources: {limits: {hugepages-2Mi: 4Mi}}}
  - {name: part, image: a, resources: {limits: {hugepages-2Mi: 3Mi, cpu: 1}}}
  - {name: less, image: a, resources: {requests: {hugepages-2Mi: 2Mi}, limits: {hugepages-2Mi: 4Mi, cpu: 1}}}
  - {name: unlimited, image: a, resources: {requests: {hugepages-1Gi: 1Gi, cpu: 1}}}
  - {name: size, image: a, resources: {limits: {hugepages-large: 2, hugepages-0: 2, hugepages-1Gi: 1Gi, cpu: 1}}}
  volumes:
  - {name: ambiguous, emptyDir: {medium: HugePages}}
  - {name: other, emptyDir: {medium: HugePages-32Mi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: a}
spec: {hard: {limits.hugepages-2Mi: 1Gi}}
