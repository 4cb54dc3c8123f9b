apiVersion: v1
kind: ReplicationController
metadata: {name: thing, labels: {app: thing}}
spec:
  replicas: 1
  selector: {app: thing}
  template:
    metadata: {labels: {app: thing}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'shoal.example/web:1', resources: {requests: {cpu: 5m, memory: 4Mi}}}]
