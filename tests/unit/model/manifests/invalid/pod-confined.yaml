apiVersion: v1
kind: Pod
metadata: {name: sizes}
spec:
  restartPolicy: Never
  resources: {requests: {cpu: 1, ephemeral-storage: 1Gi}, limits: {memory: 1Gi}}
  containers:
  - name: main
    image: a
    resources: {requests: {cpu: 2, memory: 1Mi}, limits: {memory: 2Gi}}
    resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}, {resourceName: cpu, restartPolicy: NotRequired}]
---
apiVersion: v1
kind: Pod
metadata: {name: profiles}
spec:
  securityContext: {appArmorProfile: {type: Localhost}}
  volumes: [{name: a, emptyDir: {}}]
  containers:
  - name: main
    image: a
    securityContext: {appArmorProfile: {type: Unconfined, localhostProfile: own}}
    volumeMounts: [{name: a, mountPath: /a, recursiveReadOnly: IfPossible}]
---
apiVersion: v1
kind: Pod
metadata:
  name: annotations
  annotations:
    container.apparmor.security.beta.kubernetes.io/absent: unconfined
    container.apparmor.security.beta.kubernetes.io/main: unconfined
spec:
  containers: [{name: main, image: a, securityContext: {appArmorProfile: {type: RuntimeDefault}}}]
