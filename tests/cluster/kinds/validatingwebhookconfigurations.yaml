apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: thing
  labels: {app: thing}
webhooks:
- name: thing.example.com
  clientConfig:
    service: {namespace: default, name: thing, path: /review}
  rules:
  - {operations: [CREATE], apiGroups: [absent.example.com], apiVersions: [v1], resources: [things], scope: "*"}
  sideEffects: None
  admissionReviewVersions: [v1]
