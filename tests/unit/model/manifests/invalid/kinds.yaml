kind: Pod
---
apiVersion: v1
---
apiVersion: apps/v1beta1
kind: Deployment
---
apiVersion: v1
kind: Node
metadata: {name: a}
---
apiVersion: v1
kind: pod
---
apiVersion: v1
kind: PodPreset
---
apiVersion: v1
kind: Whatever
---
- a list
---
just text
---
apiVersion: 1
kind: [Pod]
