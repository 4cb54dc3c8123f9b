apiVersion: batch/v1
kind: CronJob
metadata: {name: a-name-that-leaves-no-room-for-the-minute-of-its-jobs}
spec:
  schedule: "0 0 30 2 *"
  timeZone: Mars/Olympus
  concurrencyPolicy: Maybe
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Always
          containers: [{name: main, image: 'busybox:1'}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: no-template}
spec: {schedule: "@every 1h"}
