apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: high}
value: 1000
---
apiVersion: v1
kind: Pod
metadata: {name: low}
spec:
  tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 5}]
  containers: [{name: main, image: "web:1", resources: {requests: {cpu: 6}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: high}
spec:
  priorityClassName: high
  containers: [{name: main, image: "web:1", resources: {requests: {cpu: 6}}}]
---
{fuzz: wait, seconds: 10}
---
apiVersion: v1
kind: Node
fuzz: merge
metadata: {name: n1}
spec: {taints: [{key: a, value: b, effect: NoExecute}]}
