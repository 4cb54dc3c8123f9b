apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
spec:
  schedule: "* * * * *"
  timeZone: Europe/Berlin
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "web:1", args: ["$(params.a)"]}]}}}}
---
{fuzz: wait, seconds: 130}
---
{fuzz: succeed}
