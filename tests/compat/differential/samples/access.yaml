serviceaccounts:
  object: {}
  change: {automountServiceAccountToken: false}
  strategic: {secrets: [{name: a}]}
  variants:
    full: {imagePullSecrets: [{name: a}], secrets: [{name: b}]}

roles.v1.rbac.authorization.k8s.io: &role
  object: {rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
  change: {rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]}
  mutate: [full]
  variants:
    urls: {rules: [{nonResourceURLs: [/healthz], verbs: [get]}]}
    full: {rules: [{apiGroups: [apps], resources: [deployments], resourceNames: [a], verbs: ["*"]}]}

clusterroles.v1.rbac.authorization.k8s.io: *role

rolebindings.v1.rbac.authorization.k8s.io: &binding
  object: {roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: User, name: a}]}
  change: {subjects: [{kind: Group, name: b}]}
  updates:
    role: {roleRef: {name: edit}}
  mutate: [full]
  variants:
    full:
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
      subjects: [{kind: ServiceAccount, name: a, namespace: default}]

clusterrolebindings.v1.rbac.authorization.k8s.io: *binding

certificatesigningrequests.v1.certificates.k8s.io:
  object:
    spec:
      signerName: example.com/signer
      usages: [client auth]
      request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHUU1FUUNBUUF3RVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUNvd0JRWURLMlZ3QXlFQS9YNmtyWmg2N1BVNQo1WEZIaGxDMkVkRFVPS29iaUsxWDcrOVFDRWZRVVplZ0FEQUZCZ01yWlhBRFFRQVpZUW9DM0hraVFLMThFN3dPCk1HQUJQWjB6K2tpc3VkZmt3K0VyRWJaTEl6cHZRV0dzVFFTazdQQ014RVh6WDdXN1YvYWN1SGhsVkpqNHJadWsKYkk4UAotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K
  change: {metadata: {annotations: {a: b}}}
  mutate: [full]
  variants:
    full: {spec: {signerName: example.com/signer, usages: [server auth], expirationSeconds: 3600}}

tokenreviews.v1.authentication.k8s.io:
  object: {spec: {token: wrong}}
  variants:
    empty: {spec: {token: null}}

selfsubjectreviews.v1.authentication.k8s.io:
  object: {}

subjectaccessreviews.v1.authorization.k8s.io:
  object: {spec: {user: nobody, resourceAttributes: {verb: get, resource: pods}}}
  variants:
    no-user: {spec: {user: null}}
    no-attributes: {spec: {resourceAttributes: null}}

localsubjectaccessreviews.v1.authorization.k8s.io:
  object: {spec: {user: nobody, resourceAttributes: {verb: get, resource: pods, namespace: NAMESPACE}}}
  variants:
    other-namespace: {spec: {resourceAttributes: {namespace: other}}}

selfsubjectaccessreviews.v1.authorization.k8s.io:
  object: {spec: {resourceAttributes: {verb: get, resource: pods}}}
  variants:
    no-attributes: {spec: {resourceAttributes: null}}

selfsubjectrulesreviews.v1.authorization.k8s.io:
  object: {spec: {namespace: NAMESPACE}}
