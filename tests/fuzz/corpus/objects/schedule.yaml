apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: a}
spec:
  schedule: "* * * * *"
  steps: [{name: a, retries: 0, template: {spec: {containers: [{name: main, image: "web:1"}]}}}]
---
{fuzz: wait, seconds: 70}
---
{fuzz: fail, message: a}
---
{fuzz: wait, seconds: 70}
