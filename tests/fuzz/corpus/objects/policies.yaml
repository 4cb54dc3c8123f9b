apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: replicas}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    resourceRules:
    - {operations: [CREATE, UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}
  matchConditions:
  - {name: users, expression: "!authorizer.requestResource.check('escalate').allowed()"}
  variables:
  - {name: max, expression: int(params.data.max)}
  validations:
  - {expression: object.spec.replicas <= variables.max, messageExpression: "'at most %d'.format([variables.max])", reason: Forbidden}
  auditAnnotations:
  - {key: replicas, valueExpression: string(object.spec.replicas)}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: replicas}
spec:
  policyName: replicas
  paramRef: {selector: {matchLabels: {limits: replicas}}, parameterNotFoundAction: Allow}
  matchResources: {namespaceSelector: {matchLabels: {tier: test}}}
  validationActions: [Deny, Audit]
