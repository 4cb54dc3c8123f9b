apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: inject}
webhooks:
- name: inject.example.com
  clientConfig:
    service: {namespace: default, name: injector, path: /v1/inject, port: 8443}
    caBundle: AAAA
  rules:
  - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods, "*/status"], scope: Namespaced}
  namespaceSelector:
    matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}]
  objectSelector: {matchLabels: {inject: "yes"}}
  matchConditions: [{name: named, expression: "request.userInfo.username != 'x' && has(object.spec)"}]
  reinvocationPolicy: IfNeeded
  failurePolicy: Ignore
  timeoutSeconds: 1
  sideEffects: None
  admissionReviewVersions: [v1, v1beta1]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: check}
webhooks:
- name: check.example.com
  clientConfig: {url: "https://127.0.0.1:1/check"}
  rules:
  - {operations: ["*"], apiGroups: [apps], apiVersions: ["*"], resources: ["*/*"]}
  matchPolicy: Exact
  failurePolicy: Ignore
  sideEffects: NoneOnDryRun
  admissionReviewVersions: [v1beta1]
