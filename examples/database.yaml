# A Redis primary (database-0) and a replica (database-1). Each pod has its own volume, which survives restarts.
# Clients write to database-0.database and can read from both pods.
apiVersion: v1
kind: Service
metadata: {name: database}
spec:
  clusterIP: None # headless: DNS returns the addresses of the pods
  selector: {app: database}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database}
spec:
  serviceName: database
  replicas: 2
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
      - name: redis
        image: redis:7
        command:
        - /bin/sh
        - -c
        - |
          [ "$(hostname)" = database-0 ] || set -- --replicaof database-0.database 6379
          exec redis-server --dir /data --appendonly yes --bind 0.0.0.0 --protected-mode no "$@"
        ports: [{containerPort: 6379}]
        readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 2}
        resources: {requests: {cpu: 20m, memory: 40Mi}, limits: {memory: 128Mi}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
