# A canary for site.yaml. It receives 20% of the requests, plus those with this header (docs/how-to/canary.md):
#   curl -H 'X-Canary: always' http://NODE/
# Build its image first: shoal build -t shoal.example/web:2 --build-arg VERSION=2 examples/web
apiVersion: apps/v1
kind: Deployment
metadata:
  name: site-next
spec:
  replicas: 1
  selector:
    matchLabels: {app: site-next}
  template:
    metadata:
      labels: {app: site-next}
    spec:
      containers:
      - name: web
        image: shoal.example/web:2
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /, port: http}
          periodSeconds: 1
---
apiVersion: v1
kind: Service
metadata:
  name: site-next
spec:
  selector: {app: site-next}
  ports:
  - {port: 80, targetPort: http}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: site-next
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    nginx.ingress.kubernetes.io/canary-weight: "20"
    nginx.ingress.kubernetes.io/canary-by-header: X-Canary
    nginx.ingress.kubernetes.io/canary-by-cookie: version
spec:
  rules:
  - http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: site-next
            port: {number: 80}
