# What every client works with. NODE is replaced by the name of a node.
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  nodeName: NODE
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: shoal.example/plain:1
      command: [sh, -c, "echo one; echo two; echo hello >/tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: pair}
spec:
  nodeName: NODE
  terminationGracePeriodSeconds: 0
  containers:
    - {name: echo, image: shoal.example/plain:1, command: [cat], stdin: true}
    - {name: idle, image: shoal.example/pause:1}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                size: {type: integer}
                color: {type: string, default: red}
                port: {x-kubernetes-int-or-string: true}
