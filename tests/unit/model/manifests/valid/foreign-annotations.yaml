apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations:
    cert-manager.io/cluster-issuer: internal
    example.com/author: me
    example.com/require-auth: "true"
    kubernetes.io/ingress.allow-http: "false"
    projectcontour.io/response-timeout: 1s
    traefik.ingress.kubernetes.io/router.middlewares: default-password@kubernetescrd
spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  annotations:
    konghq.com/read-timeout: "1"
    networking.gke.io/load-balancer-type: Internal
    service.beta.kubernetes.io/azure-load-balancer-internal: "true"
    service.beta.kubernetes.io/load-balancer-source-ranges: 10.0.0.0/8
spec: {type: LoadBalancer, ports: [{port: 8080}]}
