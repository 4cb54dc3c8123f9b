apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: thing
  labels: {app: thing}
spec:
  policyName: thing
  validationActions: [Warn]
