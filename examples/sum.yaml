# A Job with four parts that runs two at a time. $JOB_COMPLETION_INDEX identifies each pod's part.
apiVersion: batch/v1
kind: Job
metadata:
  name: sum
spec:
  completions: 4
  parallelism: 2
  completionMode: Indexed
  backoffLimit: 3
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: sum
        image: busybox:1
        command: [sh, -c, 'echo "part $JOB_COMPLETION_INDEX: $((JOB_COMPLETION_INDEX * 100))"']
