apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: thing, labels: {app: thing}}
spec:
  steps:
  - name: main
    template:
      spec:
        containers: [{name: main, image: 'shoal.example/busybox:1'}]
