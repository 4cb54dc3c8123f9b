# A Pod, unlike a template, is given its host ports and requests.
apiVersion: v1
kind: Pod
metadata: {name: host}
spec:
  hostNetwork: true
  containers:
  - name: a
    image: a
    ports: [{containerPort: 9000}, {containerPort: 9001, hostPort: 9001, protocol: UDP}]
    resources: {limits: {cpu: 1, memory: 1.1Gi}, requests: {memory: 128974848}}
