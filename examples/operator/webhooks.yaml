# install.sh fills in the certificate. While no replica of the operator can be reached, Websites cannot be written.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: website-operator}
webhooks:
  - name: record-creator.example.com
    rules: [{apiGroups: [example.com], apiVersions: [v1], resources: [websites], operations: [CREATE, UPDATE]}]
    clientConfig:
      service: {namespace: website-system, name: webhook, path: /mutate}
      caBundle: CERTIFICATE
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 3
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: website-operator}
webhooks:
  - name: protect-creator.example.com
    rules: [{apiGroups: [example.com], apiVersions: [v1], resources: [websites], operations: [UPDATE]}]
    clientConfig:
      service: {namespace: website-system, name: webhook, path: /validate}
      caBundle: CERTIFICATE
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 3
