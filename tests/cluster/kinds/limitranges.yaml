# With its defaults: inside of lists, kubectl takes them for a change each time.
apiVersion: v1
kind: LimitRange
metadata:
  name: thing
  labels: {app: thing}
spec:
  limits: [{type: Container, max: {memory: 1Gi}, default: {memory: 64Mi}, defaultRequest: {memory: 4Mi}}]
