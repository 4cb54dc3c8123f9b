# Kinds that there are elsewhere: each says what to do instead.
apiVersion: policy/v1beta1
kind: PodSecurityPolicy
metadata: {name: x}
---
apiVersion: v1
kind: PodPreset
metadata: {name: x}
---
apiVersion: networking.k8s.io/v1beta1
kind: Ingress
metadata: {name: wrong}
spec:
  rules: [{http: {paths: [{path: /, backend: {serviceName: Web_1, servicePort: 80}}]}}]
---
apiVersion: extensions/v1
kind: Deployment
metadata: {name: no-such-version}
