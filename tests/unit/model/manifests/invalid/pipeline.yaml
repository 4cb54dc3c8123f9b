apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: names}
spec:
  parameters: [{name: epochs, value: "3"}, {name: epochs}]
  steps:
  - {name: train, template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: train, template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: test, after: [trian], template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: deploy, when: good enough, files: [model], template: {spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: circle}
spec:
  steps:
  - {name: report, after: [c], template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: a, after: [c], template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: b, after: [a], template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: c, after: [b], template: {spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: references}
spec:
  parameters: [{name: epochs, value: "3"}]
  steps:
  - {name: train, template: {spec: {containers: [{name: c, image: i, args: [$(params.epoch)]}]}}}
  - {name: test, template: {spec: {containers: [{name: c, image: i, args: [$(steps.train.outputs.model)]}]}}}
  - {name: deploy, after: [test], when: $(steps.test.accuracy) > 0.9, template: {spec: {containers: [{name: c, image: i, workingDir: /$(params.epochs)}]}}}
  - {name: show, files: [train, trian], template: {spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: jobs}
spec:
  steps:
  - {name: train, template: {spec: {restartPolicy: Always, containers: [{name: c, image: i}]}}}
  - {name: a-name-that-leaves-no-room-for-that-of-the-pipeline-and-run, template: {spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: shoal.dev/v1
kind: PipelineRun
metadata: {name: nothing}
spec: {parameters: [{name: epochs, value: 3}]}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: no-times}
spec:
  mlflow: {uri: 'mlflow:5000'}
  timeZone: Europe/Berlin
  steps: [{name: train, template: {spec: {containers: [{name: c, image: i}]}}}]
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: times}
spec:
  schedule: 0 0 30 2 *
  parameters: [{name: epochs}]
  steps: [{name: train, template: {spec: {containers: [{name: c, image: i}]}}}]
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: grids}
spec:
  steps:
  - {name: many, parallelism: 2, template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: train, best: {max: a, min: b}, grid: [{name: rate, values: ["1"]}], template: {spec: {containers: [{name: c, image: i}]}}}
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: best}
spec:
  steps:
  - {name: train, grid: [{name: rate, values: ["1"]}, {name: rate, values: ["1"]}], template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: test, after: [train], template: {spec: {containers: [{name: c, image: i, args: [$(steps.train.outputs.rate)]}]}}}
