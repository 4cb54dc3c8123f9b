apiVersion: v1
kind: Namespace
metadata: {name: website-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: operator, namespace: website-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: website-operator}
rules:
  - {apiGroups: [example.com], resources: [websites], verbs: [list, watch, update]}
  - {apiGroups: [example.com], resources: [websites/status, websites/finalizers], verbs: [update]}
  - {apiGroups: [""], resources: [configmaps, services], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: website-operator}
subjects: [{kind: ServiceAccount, name: operator, namespace: website-system}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: website-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: election, namespace: website-system}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: election, namespace: website-system}
subjects: [{kind: ServiceAccount, name: operator, namespace: website-system}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: election}
---
# The operator lists every Website here. It stands for any state outside the cluster, such as a DNS zone.
apiVersion: v1
kind: ConfigMap
metadata: {name: directory, namespace: website-system}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: website-system}
spec:
  replicas: 2
  selector: {matchLabels: {app: website-operator}}
  template:
    metadata: {labels: {app: website-operator}}
    spec:
      serviceAccountName: operator
      containers:
        - name: operator
          image: website-operator:1
          env: [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
          readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 2}
          resources: {requests: {cpu: 50m, memory: 100Mi}}
          securityContext: {readOnlyRootFilesystem: true, runAsNonRoot: true}
          volumeMounts: [{name: tls, mountPath: /tls}]
      volumes: [{name: tls, secret: {secretName: webhook}}]
---
apiVersion: v1
kind: Service
metadata: {name: webhook, namespace: website-system}
spec:
  selector: {app: website-operator}
  ports: [{port: 443, targetPort: 8443}]
