apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: a}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 3
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 0}}}
    - {type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 0Mi}}}
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: -1}}}
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 0}}}
    - type: Object
      object:
        describedObject: {kind: Service, name: web}
        metric: {name: requests-per-second}
        target: {type: Value, value: 0}
    - type: Object
      object:
        describedObject: {kind: Service, name: web}
        metric: {name: requests-per-second}
        target: {type: AverageValue, averageValue: 0m}
  behavior:
    scaleUp: {policies: []}
    scaleDown: {stabilizationWindowSeconds: 0} # right: it has the default policies
