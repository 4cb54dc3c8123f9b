# Defaults are spelled out, because kubectl would otherwise see a change in the list on every apply.
apiVersion: v1
kind: LimitRange
metadata:
  name: thing
  labels: {app: thing}
spec:
  limits: [{type: Container, max: {memory: 1Gi}, default: {memory: 64Mi}, defaultRequest: {memory: 4Mi}}]
