apiVersion: apps/v1
kind: Deployment
metadata:
  name: Web_1
  labls: {}
spec:
  replicas: "3"
  image: x
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: webb
    spec:
      nodename: x
      affinity: {nodeAffinity: {}}
      serviceAccountName: foo
      containers:
      - name: web
        imagee: shoal.example/web:1
        image: Shoal/Web:1
        env:
        - name: A
          value: 1
        - {name: B, value: yes}
        ports:
        - containerPort: 80800
        resources:
          requests:
            cpu: 2 cores
            memory: 128m
          limits:
            cpu: 1
            memory: 64Mi
---
kind: Deploymnt
apiVersion: apps/v1
---
kind: Service
apiVersion: v1
