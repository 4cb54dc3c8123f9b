apiVersion: v1
kind: Pod
metadata: {name: a, labels: {version: 1.10, on: yes}, annotations: {a: {b: c}}}
spec:
  terminationGracePeriodSeconds: 99999999999
  containers:
  - name: a
    image: a
    command: sh
    args: [1, true, ~, {a: b}]
    env: {A: b}
    ports: [80]
    resources: {limits: {cpu: [1], memory: {}}}
  - just text
