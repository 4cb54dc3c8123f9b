%YAML 1.1
---
# How plain scalars read; keys are always text.
apiVersion: "v1"
kind: 'Pod'
metadata:
  name: scalars
  annotations:
    quoted: "yes"
    single: '0x10'
    tagged: !!str 12
    literal: |
      two
      lines
    folded: >-
      one
      line
    1: one
    0x10: sixteen
    1.5: float
    yes: boolean
    date: 2024-01-01
    version: 1.2.3
    octal-like: 0o9
    colon: "a: b"
    null-like:
spec:
  terminationGracePeriodSeconds: 0x10
  containers:
  - name: a
    image: a:1
    ports:
    - {containerPort: 0b1010000}
    - {containerPort: 0644}
    - {containerPort: 1_000}
    - {containerPort: 2e3}
    - {containerPort: 3000.0}
    - {containerPort: +4000}
    resources: {limits: {cpu: .5, memory: 1e+9}}
    securityContext: {privileged: On, allowPrivilegeEscalation: y}
...
