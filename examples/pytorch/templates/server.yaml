# The Deployment that the step `deploy` applies. A new model causes a rolling update.
apiVersion: apps/v1
kind: Deployment
metadata: {name: circle}
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxUnavailable: 0}}
  selector: {matchLabels: {app: circle}}
  template:
    metadata:
      labels: {app: circle}
      annotations: {shoal.dev/finish-requests: "true"} # An old pod gets SIGTERM only after its last response.
    spec:
      containers:
        - name: main
          image: ${IMAGE}
          command: [python, serve.py, "${MODEL}"]
          envFrom: [{configMapRef: {name: mlflow}}]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: "/predict?x=0&y=0", port: http}, periodSeconds: 2, timeoutSeconds: 5}
