apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: thing, labels: {app: thing}}
spec:
  replicas: 1
  selector: {matchLabels: {app: thing}}
  template:
    metadata: {labels: {app: thing}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'shoal.example/web:1', resources: {requests: {cpu: 5m, memory: 4Mi}}}]
