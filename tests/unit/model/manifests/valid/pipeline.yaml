apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: nightly}
spec:
  schedule: 30 2 * * *
  timeZone: Europe/Berlin
  parameters: [{name: epochs, value: "3"}]
  steps:
  - {name: test, after: [train], when: $(steps.train.outputs.loss) < 0.1, template: {spec: {containers: [{name: c, image: i}]}}}
  - {name: train, retries: 2, template: {spec: {containers: [{name: c, image: i, args: [$(params.epochs)]}]}}}
