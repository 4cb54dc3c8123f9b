# restartPolicy of a container makes a sidecar of an init container, and nothing else.
apiVersion: v1
kind: Pod
metadata: {name: sidecars}
spec:
  initContainers:
  - {name: a, image: a:1, restartPolicy: Always, readinessProbe: {tcpSocket: {port: 1}}}
  - {name: b, image: a:1, restartPolicy: OnFailure}
  - {name: c, image: a:1, readinessProbe: {tcpSocket: {port: 1}}, ports: [{containerPort: 1, hostPort: 1}]}
  containers:
  - {name: d, image: a:1, restartPolicy: Always, terminationMessagePath: tmp/log, terminationMessagePolicy: Log}
