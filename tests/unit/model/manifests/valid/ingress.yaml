apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: /$2
    nginx.ingress.kubernetes.io/proxy-body-size: 8m
    nginx.ingress.kubernetes.io/enable-access-log: "true"
spec:
  ingressClassName: nginx
  defaultBackend: {service: {name: web, port: {number: 80}}}
  tls:
  - {hosts: [shop.example.com, "*.shop.example.com"], secretName: shop-tls}
  - {hosts: [old.example.com]}
  rules:
  - host: shop.example.com
    http:
      paths:
      - {path: /api(/|$)(.*), pathType: ImplementationSpecific, backend: {service: {name: api, port: {name: http}}}}
  - host: "*.shop.example.com"
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: mine}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop-next
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    nginx.ingress.kubernetes.io/canary-weight: "150"
    nginx.ingress.kubernetes.io/canary-weight-total: "1000"
    nginx.ingress.kubernetes.io/canary-by-header: X-Canary
    nginx.ingress.kubernetes.io/canary-by-header-value: beta
    nginx.ingress.kubernetes.io/canary-by-cookie: version
spec:
  defaultBackend: {service: {name: next, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: no-canary, annotations: {nginx.ingress.kubernetes.io/canary-weight: "20"}}
spec:
  defaultBackend: {service: {name: next, port: {number: 80}}}
