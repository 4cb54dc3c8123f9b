# expect: 13:3 spec.parallelism.*equal completions in a gang
apiVersion: batch/v1
kind: Job
metadata:
  name: training
  annotations:
    shoal.dev/gang: "true"
# One pod would wait for
# the others forever.
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 3
  template:
    spec:
      restartPolicy: Never
      containers: [{name: worker, image: shoal.example/web:1}]
