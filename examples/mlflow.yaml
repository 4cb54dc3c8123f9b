# An MLflow server, and a Pipeline that reports its parameters and metrics to it:
#   shoal pipeline run tuned --set depth=4 --wait
#   shoal port-forward service/mlflow 5000       # then open http://localhost:5000
apiVersion: shoal.dev/v1
kind: Pipeline
metadata:
  name: tuned
spec:
  mlflow:
    uri: http://mlflow.default.svc:5000
  parameters:
  - name: depth
    value: "3"
  steps:
  - name: train
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command: [sh, -c, 'echo "error=0.$((100 / ($(params.depth) + 1)))" >>"$SHOAL_OUTPUTS"']
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mlflow
spec:
  selector:
    matchLabels: {app: mlflow}
  template:
    metadata:
      labels: {app: mlflow}
    spec:
      containers:
      - name: server
        image: ghcr.io/mlflow/mlflow:v2.20.3
        command: [mlflow, server, --host, 0.0.0.0, --port, "5000"]
        ports:
        - containerPort: 5000
        readinessProbe:
          httpGet: {path: /health, port: 5000}
---
apiVersion: v1
kind: Service
metadata:
  name: mlflow
spec:
  selector: {app: mlflow}
  ports:
  - port: 5000
