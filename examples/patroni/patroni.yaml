# Three PostgreSQL servers under Patroni, which keeps its state in ConfigMaps. A commit is acknowledged only when
# it is on two nodes. See README.md for the image and the Secret.
apiVersion: v1
kind: ConfigMap
metadata: {name: patroni-settings}
data:
  patroni.yml: |
    scope: patroni
    kubernetes:
      labels: {app: patroni}
    bootstrap:
      dcs: # Change these later with `patronictl edit-config`.
        synchronous_mode: true # Only a standby that has every acknowledged commit is promoted.
        synchronous_mode_strict: true # Without such a standby, commits wait.
        postgresql: {use_pg_rewind: true}
      initdb: [data-checksums, {encoding: UTF8}, {locale: C.UTF-8}]
    restapi:
      listen: 0.0.0.0:8008
    postgresql:
      listen: 0.0.0.0:5432
      bin_dir: /usr/lib/postgresql/15/bin
      data_dir: /data/postgresql
      authentication:
        superuser: {username: postgres}
        replication: {username: standby}
      parameters: {unix_socket_directories: /tmp}
      pg_hba:
      - local all all peer
      - host all all all scram-sha-256
      - host replication standby all scram-sha-256
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: patroni}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: patroni}
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: patroni}
subjects: [{kind: ServiceAccount, name: patroni}]
---
# The primary. Patroni sets the label `role` on its pods.
apiVersion: v1
kind: Service
metadata: {name: patroni}
spec:
  selector: {app: patroni, role: master}
  ports: [{name: postgresql, port: 5432}]
---
# The standbys, for queries that may be slightly out of date.
apiVersion: v1
kind: Service
metadata: {name: patroni-standbys}
spec:
  selector: {app: patroni, role: replica}
  ports: [{name: postgresql, port: 5432}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: patroni}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: patroni}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: patroni}
spec:
  replicas: 3
  podManagementPolicy: Parallel # After an outage, the only server that may lead can be any of them.
  selector: {matchLabels: {app: patroni}}
  template:
    metadata: {labels: {app: patroni, cluster-name: patroni}}
    spec:
      serviceAccountName: patroni
      securityContext: {fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: patroni}}}
      volumes: [{name: config, configMap: {name: patroni-settings}}]
      containers:
      - name: patroni
        image: patroni:1
        env:
        - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: PATRONI_KUBERNETES_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(POD_IP):5432"}
        - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(POD_IP):8008"}
        - {name: PATRONI_SUPERUSER_PASSWORD, valueFrom: {secretKeyRef: {name: patroni, key: superuser}}}
        - {name: PATRONI_REPLICATION_PASSWORD, valueFrom: {secretKeyRef: {name: patroni, key: replication}}}
        - {name: PATRONI_RESTAPI_USERNAME, value: patroni}
        - {name: PATRONI_RESTAPI_PASSWORD, valueFrom: {secretKeyRef: {name: patroni, key: api}}}
        - {name: PATRONICTL_CONFIG_FILE, value: /etc/patroni/patroni.yml}
        ports: [{name: postgresql, containerPort: 5432}, {name: api, containerPort: 8008}]
        readinessProbe: {httpGet: {path: /readiness, port: api}, periodSeconds: 5, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /etc/patroni}]
  volumeClaimTemplates:
  - metadata: {name: data, annotations: {shoal.dev/replicas: "0"}} # PostgreSQL replicates the data itself.
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
