apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: zk}
spec:
  minAvailable: 2
  selector: {matchLabels: {app: zookeeper}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: all}
spec: {maxUnavailable: 0, selector: {}, unhealthyPodEvictionPolicy: AlwaysAllow}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: share}
spec:
  maxUnavailable: 30%
  selector: {matchExpressions: [{key: app, operator: In, values: [a, b]}]}
