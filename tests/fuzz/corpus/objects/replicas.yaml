apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: set}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "web:1", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: controller}
spec:
  template: {metadata: {labels: {app: old}}, spec: {containers: [{name: main, image: "web:1", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: set}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: ReplicaSet, name: set}, maxReplicas: 2, targetCPUUtilizationPercentage: 50}
