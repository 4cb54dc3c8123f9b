apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: thing
  labels: {app: thing}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: thing}}
