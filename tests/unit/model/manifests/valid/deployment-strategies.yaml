apiVersion: apps/v1
kind: Deployment
metadata: {name: rolling}
spec:
  replicas: 0
  paused: true
  minReadySeconds: 5
  revisionHistoryLimit: 0
  progressDeadlineSeconds: 60
  selector:
    matchLabels: {app: rolling}
    matchExpressions:
    - {key: tier, operator: In, values: [front, back]}
    - {key: old, operator: DoesNotExist}
  strategy:
    rollingUpdate: {maxSurge: 3, maxUnavailable: 0}
  template:
    metadata:
      labels: {app: rolling, tier: front}
      annotations: {config-hash: "42"}
      creationTimestamp: null
    spec:
      containers:
      - {name: a, image: "a:1"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recreate}
spec:
  selector: {matchLabels: {app: recreate}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: recreate}}
    spec:
      hostNetwork: true
      containers:
      - name: a
        image: a
        ports: [{containerPort: 9000}]
        resources: {limits: {cpu: 1, memory: 1e9}}
