apiVersion: apps/v1
kind: Deployment
metadata: {name: a}
spec:
  replicas: -1
  minReadySeconds: 100
  progressDeadlineSeconds: 50
  selector:
    matchLabels: {app: a}
    matchExpressions: [{key: b, operator: In}, {key: b, operator: Exists, values: [c]}, {key: b, operator: Equals}]
  strategy: {type: Recreate, rollingUpdate: {maxSurge: 0, maxUnavailable: 0%}}
  template:
    metadata: {labels: {app: a}, name: x}
    spec:
      restartPolicy: Never
      containers: [{name: a, image: a}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: b}
spec:
  selector: {matchLabels: {app: a, tier: front}}
  strategy: {rollingUpdate: {maxUnavailable: 101%}}
  template:
    metadata: {labels: {app: a, tier: back}}
    spec:
      containers: [{name: a, image: a}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: c}
spec:
  selector: {matchLabels: {app: a, tier: front}}
  template:
    metadata: {labels: {app: a, tier: back}}
    spec:
      containers: [{name: a, image: a}]
