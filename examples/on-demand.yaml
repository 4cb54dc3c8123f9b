# A web server that runs no pod while it is idle. See docs/how-to/autoscaling.md.
# Build its image first: shoal build -t shoal.example/web:1 examples/web
apiVersion: apps/v1
kind: Deployment
metadata:
  name: on-demand
spec:
  replicas: 1
  selector:
    matchLabels: {app: on-demand}
  template:
    metadata:
      labels: {app: on-demand}
    spec:
      containers:
      - name: web
        image: shoal.example/web:1
        ports:
        - {name: http, containerPort: 8080}
---
apiVersion: v1
kind: Service
metadata:
  name: on-demand
spec:
  selector: {app: on-demand}
  ports:
  - {port: 80, targetPort: http}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: on-demand
spec:
  rules:
  - host: on-demand.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: on-demand
            port: {number: 80}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: on-demand
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: on-demand}
  minReplicas: 0
  maxReplicas: 5
  metrics:
  - type: Object
    object:
      describedObject: {apiVersion: v1, kind: Service, name: on-demand}
      metric: {name: concurrent-requests}
      target: {type: AverageValue, averageValue: 100}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 30}
