# expect: [0-9]+:[0-9]+ selector|labels
apiVersion: apps/v1
kind: Deployment
metadata: {name: x}
spec:
  selector: {matchLabels: {app: x}}
  template:
    metadata: {labels: {app: other}}
    spec: {containers: [{name: main, image: 'shoal.example/web:1'}]}
