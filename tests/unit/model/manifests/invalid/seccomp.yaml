apiVersion: v1
kind: Pod
metadata: {name: confined}
spec:
  securityContext: {seccompProfile: {type: Localhost}}
  containers:
  - {name: a, image: a, securityContext: {seccompProfile: {type: RuntimeDefault, localhostProfile: a.json}}}
  - {name: b, image: a, securityContext: {seccompProfile: {type: Localhost, localhostProfile: /etc/a.json}}}
  - {name: c, image: a, securityContext: {seccompProfile: {type: Localhost, localhostProfile: profiles/../../a.json}}}
  - {name: d, image: a, securityContext: {seccompProfile: {localhostProfile: a.json}}}
