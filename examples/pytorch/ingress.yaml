# Serves the model over HTTPS on every node.
apiVersion: v1
kind: Service
metadata: {name: circle}
spec:
  selector: {app: circle}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: circle}
spec:
  tls: [{hosts: [circle.example.com], secretName: circle-tls}]
  rules:
    - host: circle.example.com
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: circle, port: {number: 80}}}}]}
