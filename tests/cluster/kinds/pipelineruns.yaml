apiVersion: shoal.dev/v1
kind: PipelineRun
metadata: {name: thing, labels: {app: thing}}
spec:
  steps:
  - name: main
    template:
      spec:
        containers: [{name: main, image: 'shoal.example/busybox:1', command: ["true"]}]
