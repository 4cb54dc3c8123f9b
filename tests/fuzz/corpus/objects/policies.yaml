apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: replicas}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    resourceRules:
    - {operations: [CREATE, UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}
  matchConditions:
  - {name: users, expression: "authorizer.requestResource.check('create').allowed()"}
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
---
apiVersion: v1
kind: Namespace
metadata: {name: lab, labels: {tier: test}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: limits, namespace: lab, labels: {limits: replicas}}
data: {max: "1"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: lab}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: web}]}}
