# expect: 13:3 spec.parallelism.*equal completions in a gang
apiVersion: batch/v1
kind: Job
metadata:
  name: training
  annotations:
    shoal.dev/gang: "true"
# One of them would wait for
# the others for ever.
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 3
  template:
    spec:
      restartPolicy: Never
      containers: [{name: worker, image: shoal.example/web:1}]
