# The workload of the chaos test, as docs/how-to/volumes.md describes a database. The test replaces @SERVERS@.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 100Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {fsGroup: 999}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data}}
        - {name: servers, hostPath: {path: "@SERVERS@"}}
        - {name: machine, hostPath: {path: /etc/hostname, type: File}}  # It keeps the machine's first name.
        - {name: archive, hostPath: {path: /archive/db, type: DirectoryOrCreate}}  # mounts.py makes it hang.
      containers:
        - name: db
          image: shoal.example/postgres:15
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: servers, mountPath: /servers}
            - {name: machine, mountPath: /machine}
            - {name: archive, mountPath: /archive}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  clusterIP: 10.96.54.32
  selector: {app: db}
  ports: [{port: 5432}]
