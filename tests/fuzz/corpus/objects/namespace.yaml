apiVersion: v1
kind: Namespace
metadata: {name: a, labels: {pod-security.kubernetes.io/enforce: baseline}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: a, namespace: a}
spec: {limits: [{type: Container, max: {cpu: 1}, default: {memory: 64Mi}, maxLimitRequestRatio: {memory: 2}}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: a, namespace: a}
spec: {hard: {requests.cpu: 2, pods: 2}, scopes: [NotBestEffort]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: a}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "web:1", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 100m}}}]}}
---
{fuzz: delete, apiVersion: v1, kind: Namespace, metadata: {name: a}}
