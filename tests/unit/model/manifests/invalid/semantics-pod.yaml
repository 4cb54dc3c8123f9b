apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  hostNetwork: true
  securityContext: {runAsNonRoot: true}
  containers:
  - name: a
    image: a
    ports: [{containerPort: 80, hostPort: 81}, {containerPort: 90, hostPort: 90}]
    securityContext: {runAsUser: 0}
  - name: b
    image: a
    ports: [{containerPort: 90, hostPort: 90}, {containerPort: 90, hostPort: 90, protocol: UDP}]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [SYS_ADMIN]}}
