apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: a}
spec:
  parameters: [{name: a, value: "1"}]
  steps:
  - name: a
    grid: [{name: b, values: ["1", "2"]}]
    best: {max: a}
    template: {spec: {restartPolicy: Never, containers: [{name: main, image: "web:1", args: ["$(params.a)"]}]}}
  - name: b
    after: [a]
    when: $(steps.a.outputs.a) > 0
    reuse: true
    template: {spec: {restartPolicy: Never, containers: [{name: main, image: "web:1", args: ["$(params.a)"]}]}}
---
apiVersion: shoal.dev/v1
kind: PipelineRun
metadata: {name: a-1}
spec: {pipeline: a, parameters: [{name: a, value: "2"}]}
---
{fuzz: wait, seconds: 5}
---
{fuzz: succeed, message: a=1}
---
{fuzz: wait, seconds: 5}
---
{fuzz: succeed, message: b=2}
