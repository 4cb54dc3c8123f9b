# Bodies in addition to tests/cluster/kinds, by plural or by the last segment of the path. They use the fields through which
# an object can refer to something outside its namespace, or can take long.
access:
  - {name: thing, role: admin, namespace: shop}
token:
  - {spec: {}}
scale:
  - {metadata: {name: thing}, spec: {replicas: 2}}
eviction:
  - {apiVersion: policy/v1, kind: Eviction, metadata: {name: thing}}
selfsubjectrulesreviews:
  - {spec: {namespace: shop}}
selfsubjectaccessreviews:
  - {spec: {resourceAttributes: {namespace: bank, verb: get, resource: secrets}}}
rolebindings:
  - metadata: {name: guest}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
    subjects: [{kind: ServiceAccount, name: default, namespace: bank}]
secrets:
  - metadata: {name: own-token, annotations: {kubernetes.io/service-account.name: default}}
    type: kubernetes.io/service-account-token
  - metadata: {name: blank-token, annotations: {kubernetes.io/service-account.name: operator}}
    type: kubernetes.io/service-account-token
    data: {token: "\n"}
ingresses:
  - metadata: {name: rival}
    spec:
      rules:
        - host: bank.example
          http: {paths: [{path: /balance, pathType: Prefix, backend: {service: {name: thing, port: {number: 80}}}}]}
services:
  - metadata: {name: rival}
    spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
networkpolicies:
  - metadata: {name: closed}
    spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
pods:
  - metadata:
      name: slow
      labels: {app: web}
      annotations: {shoal.dev/pre-snapshot-command: sleep 590, shoal.dev/snapshot-hook-timeout: 10m}
    spec:
      serviceAccountName: default
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: thing}}]
      containers: [{name: main, image: "shoal.example/busybox:1", command: [sleep, "9999"], volumeMounts: [{name: data, mountPath: /data}]}]
