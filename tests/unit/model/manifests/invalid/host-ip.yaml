apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: a
    image: a
    ports:
    - {containerPort: 80, hostPort: 80, hostIP: "::"}
    - {containerPort: 81, hostPort: 81, hostIP: "fd00::1"}
