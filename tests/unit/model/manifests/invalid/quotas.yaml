apiVersion: v1
kind: LimitRange
metadata: {name: wrong}
spec:
  limits:
  - {type: Container, min: {cpu: 2}, max: {cpu: 1, unicorns: 1}}
  - {type: Pod, default: {cpu: 1}}
  - {type: Node}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: wrong}
spec:
  hard: {unicorns: 1, requests.cpu: much}
  scopes: [Sometimes]
  scopeSelector: {matchExpressions: [{operator: In, scopeName: BestEffort}, {operator: Exists, scopeName: PriorityClass, values: [a]}]}
