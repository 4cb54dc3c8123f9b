apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: wrong
  annotations:
    nginx.ingress.kubernetes.io/auth-snippet: http://a.example
    nginx.ingress.kubernetes.io/ssl-redirect: "yes"
    nginx.ingress.kubernetes.io/proxy-body-size: big
    nginx.ingress.kubernetes.io/proxy-read-timeout: 1m
spec:
  rules:
  - host: 192.0.2.1
    http:
      paths:
      - {path: api, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}
      - {path: "/a[0-9]+", pathType: Prefix, backend: {service: {name: a, port: {number: 80, name: http}}}}
      - {path: "/a(/|$)(.*)", pathType: Exact, backend: {service: {name: a, port: {}}}}
      - {path: /, backend: {resource: {kind: Bucket, name: b}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: empty}
spec: {}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: rewrites
  annotations: {nginx.ingress.kubernetes.io/rewrite-target: /$2}
spec:
  rules:
  - http:
      paths:
      - {path: /api, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: canary
  annotations:
    nginx.ingress.kubernetes.io/canary: "yes"
    nginx.ingress.kubernetes.io/canary-weight: 20%
    nginx.ingress.kubernetes.io/canary-weight-total: "10"
    nginx.ingress.kubernetes.io/canary-by-header: "X-Canary:"
    nginx.ingress.kubernetes.io/canary-by-header-value: " beta"
    nginx.ingress.kubernetes.io/canary-by-header-pattern: "^v[0-9]+$"
    nginx.ingress.kubernetes.io/canary-by-cookie: a=b
    shoal.dev/canary-max-errors: "5"
    shoal.dev/canary-mirror: "yes"
spec:
  defaultBackend: {service: {name: a, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: canary-together
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    nginx.ingress.kubernetes.io/canary-weight: "101"
    nginx.ingress.kubernetes.io/canary-by-header-value: beta
spec:
  defaultBackend: {service: {name: a, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: steps-without-pauses
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    shoal.dev/canary-steps: 5, 25, 100
spec:
  defaultBackend: {service: {name: a, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: steps-and-weight
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    nginx.ingress.kubernetes.io/canary-weight: "5"
    shoal.dev/canary-steps: "5:1m, 100"
spec:
  defaultBackend: {service: {name: a, port: {number: 80}}}
