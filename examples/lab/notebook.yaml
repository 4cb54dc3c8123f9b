# A notebook at http://NODE/notebook/. Its files are on a volume, so they survive when the pod is replaced.
apiVersion: v1
kind: Secret
metadata: {name: notebook}
stringData: {token: change-me}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: notebook}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 5Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notebook}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: notebook}}
  template:
    metadata: {labels: {app: notebook}}
    spec:
      securityContext: {fsGroup: 1000}
      volumes: [{name: work, persistentVolumeClaim: {claimName: notebook}}]
      containers:
        - name: notebook
          image: lab:1
          command:
            - jupyter-notebook
            - --no-browser
            - --ip=0.0.0.0
            - --NotebookApp.base_url=/notebook
            - --notebook-dir=/home/lab/work
          env: [{name: JUPYTER_TOKEN, valueFrom: {secretKeyRef: {name: notebook, key: token}}}]
          ports: [{name: http, containerPort: 8888}]
          volumeMounts: [{name: work, mountPath: /home/lab/work}]
          readinessProbe: {httpGet: {path: /notebook/login, port: http}, periodSeconds: 2}
          resources: {requests: {cpu: 200m, memory: 300Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: notebook}
spec:
  selector: {app: notebook}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: notebook}
spec:
  rules:
    - http:
        paths: [{path: /notebook, pathType: Prefix, backend: {service: {name: notebook, port: {number: 80}}}}]
