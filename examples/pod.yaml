# A standalone Pod. Its init container writes a page to a shared volume, and its main container serves that page.
apiVersion: v1
kind: Pod
metadata:
  name: hello
  labels:
    app: hello
spec:
  terminationGracePeriodSeconds: 5
  initContainers:
  - name: prepare
    image: busybox:1
    imagePullPolicy: IfNotPresent
    command: ["sh", "-c", "echo \"hello from $(POD) on $(NODE)\" > /page/index.html"]
    env:
    - name: POD
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
    - name: NODE
      valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
    volumeMounts:
    - {name: page, mountPath: /page}
  containers:
  - name: server
    image: busybox:1
    imagePullPolicy: IfNotPresent
    command: ["httpd", "-f", "-p", "8080", "-h", "/page"]
    ports:
    - {name: http, containerPort: 8080}
    volumeMounts:
    - {name: page, mountPath: /page, readOnly: true}
    readinessProbe:
      httpGet: {path: /index.html, port: http}
      periodSeconds: 1
    resources:
      requests: {cpu: 10m, memory: 4Mi}
      limits: {memory: 16Mi}
  volumes:
  - name: page
    emptyDir: {}
