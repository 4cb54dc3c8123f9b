apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: thing
  labels: {app: thing}
value: 1000
