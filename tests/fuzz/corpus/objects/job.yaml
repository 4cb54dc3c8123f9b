apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  completionMode: Indexed
  completions: 3
  parallelism: 2
  ttlSecondsAfterFinished: 60
  podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: In, values: [1]}}]}
  template:
    metadata: {annotations: {shoal.dev/grid: '[{"name":"a","values":["1","2","3"]}]'}}
    spec: {restartPolicy: Never, containers: [{name: main, image: "web:1", args: ["$(params.a)"]}]}
---
{fuzz: fail, message: a}
---
{fuzz: wait, seconds: 61}
---
{fuzz: succeed, message: a=1}
