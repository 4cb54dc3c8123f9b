apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "web:1", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: apps/v1
kind: Deployment
fuzz: strategic
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 1}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "web:2", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 100m}}}]}}
---
{fuzz: wait, seconds: 10}
