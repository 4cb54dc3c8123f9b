# expect: 6:3 spec.replicas
apiVersion: apps/v1
kind: Deployment
metadata: {name: x}
spec:
  replicas: ten
  selector: {matchLabels: {app: x}}
  template:
    metadata: {labels: {app: x}}
    spec: {containers: [{name: main, image: 'shoal.example/web:1'}]}
