# Anchors, aliases, merge keys, as chart authors use them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: aliases
  labels: &labels {app: aliases, team: "on"}
spec:
  selector: {matchLabels: *labels}
  template:
    metadata: {labels: {<<: *labels, team: "on"}}
    spec:
      containers:
      - &base
        name: a
        image: &image "a:1"
        resources: {limits: {memory: 1Gi}}
      - <<: [*base, {workingDir: /srv, image: never}]
        name: b
---
# The next document has anchors of its own.
---
apiVersion: v1
kind: Pod
metadata: {name: &name second, annotations: {said: *name}}
spec: {containers: [{name: *name, image: b}]}
