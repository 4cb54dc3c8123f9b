apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: thing
  labels: {app: thing}
spec:
  serviceName: thing
  replicas: 1
  selector: {matchLabels: {app: thing}}
  template:
    metadata: {labels: {app: thing}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'shoal.example/web:1'}]
