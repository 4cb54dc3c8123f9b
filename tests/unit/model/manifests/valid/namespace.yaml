apiVersion: v1
kind: Namespace
metadata:
  name: prod
  labels: {team: a}
spec:
  finalizers: [kubernetes]
status: {phase: Active}
---
apiVersion: v1
kind: Namespace
metadata:
  name: test
  namespace: elsewhere
