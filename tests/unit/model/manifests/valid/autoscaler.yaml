apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: thing, labels: {app: thing}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: thing}
  maxReplicas: 3
