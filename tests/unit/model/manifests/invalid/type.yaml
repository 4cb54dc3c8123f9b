apiVersion: apps/v1
kind: Deployment
metadata:
  name: 12
  labels: [a]
spec:
  replicas: three
  paused: "true"
  minReadySeconds: 1.5
  revisionHistoryLimit: [1]
  selector: app
  strategy: {rollingUpdate: {maxSurge: half, maxUnavailable: 1.5}}
  template:
    spec:
      hostNetwork: maybe
      containers:
        name: a
        image: a
