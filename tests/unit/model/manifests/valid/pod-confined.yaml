apiVersion: v1
kind: Pod
metadata:
  name: confined
  annotations: {container.apparmor.security.beta.kubernetes.io/old: localhost/old}
spec:
  resources: {limits: {cpu: 2, memory: 1Gi}}
  securityContext: {supplementalGroupsPolicy: Strict, appArmorProfile: {type: RuntimeDefault}}
  volumes: [{name: a, emptyDir: {}}]
  containers:
  - name: main
    image: a
    resources: {requests: {cpu: 1}}
    resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]
    securityContext: {appArmorProfile: {type: Localhost, localhostProfile: own}}
    volumeMounts: [{name: a, mountPath: /a, readOnly: true, recursiveReadOnly: Enabled}]
  - name: old
    image: a
    volumeMounts: [{name: a, mountPath: /a, recursiveReadOnly: Disabled}]
