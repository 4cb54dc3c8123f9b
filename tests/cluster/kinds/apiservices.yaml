apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1.thing.example.com
  labels: {app: thing}
spec: {group: thing.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 100}
