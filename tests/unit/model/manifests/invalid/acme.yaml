apiVersion: shoal.dev/v1
kind: ACMEIssuer
metadata: {name: default}
spec: {server: "http://169.254.169.254/", email: nobody, caBundle: aGVsbG8=}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations:
    kubernetes.io/tls-acme: "yes"
    cert-manager.io/issuer: letsencrypt
    cert-manager.io/duration: 2160h
    cert-manager.io/renew-before: soon
    cert-manager.io/renew-before-percentage: "100"
spec:
  tls: [{hosts: [a.example], secretName: web}]
  defaultBackend: {service: {name: web, port: {number: 80}}}
---
apiVersion: shoal.dev/v1
kind: ACMEIssuer
metadata: {name: fields}
spec:
  dns01:
    domains: [{name: "*.example.com"}, {name: example.com, namespaces: [Shop]}]
    rfc2136: {nameserver: "192.0.2.1:53", tsigKeyName: shoal}
    httpreq: {endpoint: "https://user:password@dns.example.com"}
---
apiVersion: shoal.dev/v1
kind: ACMEIssuer
metadata: {name: no-provider}
spec: {dns01: {domains: [{name: example.com}, {name: example.com}]}}
---
apiVersion: shoal.dev/v1
kind: ACMEIssuer
metadata: {name: no-key}
spec: {dns01: {domains: [{name: example.com}], rfc2136: {nameserver: "2001:db8::1", tsigKeyName: shoal}}}
