apiVersion: v1
kind: Pod
metadata: {name: confined}
spec:
  securityContext: {seccompProfile: {type: Localhost, localhostProfile: profiles/audit.json}}
  containers:
  - {name: a, image: a}
  - {name: b, image: a, securityContext: {seccompProfile: {type: RuntimeDefault, localhostProfile: ""}}}
