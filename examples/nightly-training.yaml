# Trains every night at 02:30 Berlin time. Runs never overlap, and `shoal logs job/NAME` shows the last seven.
# To start a run now: shoal create job now --from cronjob/nightly-training
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly-training
spec:
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 7
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 14400
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: train
            image: busybox:1
            command: [sh, -c, 'i=0; while [ $i -lt 3 ]; do i=$((i + 1)); echo "epoch $i: loss 0.$((9 - 2 * i))"; done']
            resources:
              requests:
                cpu: 100m
                memory: 32Mi
