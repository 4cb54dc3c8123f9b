apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v2.example.com}
spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.example.com}
spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, caBundle: YQ==}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.rbac.authorization.k8s.io}
spec:
  group: rbac.authorization.k8s.io
  version: v1
  groupPriorityMinimum: 1
  versionPriority: 1
  service: {namespace: default, name: server}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: 1v.example.com}
spec:
  group: example.com
  version: 1v
  groupPriorityMinimum: 1
  versionPriority: 1
  service: {namespace: default, name: server}
  caBundle: YQ==
  insecureSkipTLSVerify: true
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.example.com}
spec: {group: example.com, version: v1, groupPriorityMinimum: 20001, service: {name: server, port: 65536}}
