# Hints repeat what the file has.
apiVersion: v1
kind: Pod
metadata:
  name: written
  labels: {a: 1.10, b: 81111e1, c: 0123, d: 1_000, e: 12345678901234567890, f: yes, g: Off, h: +1, i: 0x1F, j: -0.0, k: .5}
spec:
  terminationGracePeriodSeconds: 0x1FFFFFFFF
  containers:
  - name: c
    image: a:1
    args: [010, y]
    ports: [{containerPort: 1_00_000}, {containerPort: 1.50}]
    resources: {limits: {memory: 1.230e-1, cpu: -0.10}}
    env: [{name: "a\e[31mb\r\nX: y", value: v}]
