apiVersion: v1
kind: Pod
metadata:
  name: Web_1
  namespace: a.b
  labels: {"bad key": x, ok: "bad value!", "-a/b": c, "a/b/c": d}
  annotations: {"bad key": x}
spec:
  hostname: a.b
  nodeSelector: {disk: "a b"}
  containers:
  - name: a_b
    image: "a b"
    workingDir: srv
    imagePullPolicy: always
    env: [{name: "A=B", value: x}]
    ports:
    - {name: this-name-is-too-long, containerPort: 1}
    - {name: "80", containerPort: 80, protocol: tcp}
    - {containerPort: 70000, hostPort: -1, hostIP: 1.2.3.4.5}
