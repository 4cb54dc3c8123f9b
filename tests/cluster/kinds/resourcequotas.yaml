apiVersion: v1
kind: ResourceQuota
metadata:
  name: thing
  labels: {app: thing}
spec:
  hard: {pods: '1000'}
