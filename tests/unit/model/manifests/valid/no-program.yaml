# Accepted as a program is that the image does not have.
apiVersion: apps/v1
kind: Deployment
metadata: {name: empty}
spec:
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}}
    spec:
      containers:
      - {name: c, image: 'a:1', command: ['']}
---
apiVersion: v1
kind: Pod
metadata: {name: expands-to-nothing}
spec:
  containers:
  - {name: c, image: 'a:1', env: [{name: NOTHING}], command: [$(NOTHING)]}
