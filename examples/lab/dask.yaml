# A Dask cluster with one scheduler, and workers that scale with their load.
apiVersion: apps/v1
kind: Deployment
metadata: {name: dask-scheduler}
spec:
  selector: {matchLabels: {app: dask-scheduler}}
  template:
    metadata: {labels: {app: dask-scheduler}}
    spec:
      containers:
        - name: scheduler
          image: lab:1
          command: [dask-scheduler, --no-dashboard]
          readinessProbe: {tcpSocket: {port: 8786}, periodSeconds: 2}
          resources: {requests: {cpu: 100m, memory: 200Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: dask-scheduler}
spec:
  selector: {app: dask-scheduler}
  ports: [{port: 8786}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dask-worker}
spec:
  replicas: 2
  selector: {matchLabels: {app: dask-worker}}
  template:
    metadata: {labels: {app: dask-worker}}
    spec:
      containers:
        - name: worker
          image: lab:1
          # A terminating worker first transfers its results to the other workers.
          command: [dask-worker, 'tcp://dask-scheduler:8786', --no-dashboard, --no-nanny, --nthreads, '1', --memory-limit, 500MiB]
          resources:
            requests: {cpu: 200m, memory: 200Mi}
            limits: {memory: 600Mi}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: dask-worker}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: dask-worker}
  minReplicas: 2
  maxReplicas: 8
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}]
