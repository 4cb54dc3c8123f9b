apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: thing
  labels: {app: thing}
spec:
  matchConstraints:
    resourceRules:
    - {operations: [CREATE], apiGroups: [absent.example.com], apiVersions: [v1], resources: [things], scope: "*"}
  validations:
  - expression: has(object.spec)
