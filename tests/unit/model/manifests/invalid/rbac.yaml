apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: a/b}
aggregationRule: {clusterRoleSelectors: []}
rules:
- {verbs: [get]}
- {verbs: [get], nonResourceURLs: [/x], resources: [pods], apiGroups: [""]}
- {apiGroups: [""], resources: [pods]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: urls}
rules:
- {verbs: [get], nonResourceURLs: [/metrics]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: bindings}
roleRef: {kind: Role, name: x, apiGroup: apps}
subjects:
- {kind: ServiceAccount, name: x}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: subjects}
roleRef: {kind: Robe, name: x}
subjects:
- {kind: Users, name: x}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: more}
roleRef: {kind: Role, name: x}
subjects:
- {kind: User, name: x, namespace: default}
- {kind: User, name: x, apiGroup: ""}
- {kind: ServiceAccount, name: x, apiGroup: rbac.authorization.k8s.io}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: none}
