# An MLflow server that keeps its runs and models on a volume.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: mlflow}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mlflow}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: mlflow}}
  template:
    metadata: {labels: {app: mlflow}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: mlflow}}]
      containers:
        - name: main
          image: circle:1
          command:
            - mlflow
            - server
            - --host=0.0.0.0
            - --port=5000 # Otherwise, it reads MLFLOW_PORT, which every pod gets because of the Service.
            - --workers=1
            - --allowed-hosts=mlflow.default.svc:5000,localhost:*
            - --backend-store-uri=sqlite:////data/mlflow.db
            - --artifacts-destination=/data/artifacts
          env: [{name: MLFLOW_SERVER_ENABLE_JOB_EXECUTION, value: "false"}] # Saves several idle processes.
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {httpGet: {path: /health, port: 5000}, periodSeconds: 5, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: mlflow}
spec:
  selector: {app: mlflow}
  ports: [{port: 5000}]
---
# The environment of its clients.
apiVersion: v1
kind: ConfigMap
metadata: {name: mlflow}
data:
  MLFLOW_TRACKING_URI: http://mlflow.default.svc:5000
