apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: "30 2 * * mon-fri"
  timeZone: Europe/Berlin
  startingDeadlineSeconds: 0
  jobTemplate:
    metadata: {labels: {team: data}}
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: main, image: 'busybox:1'}]
