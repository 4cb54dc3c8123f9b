apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {A: "1", app.conf: "a=1"}
binaryData: {b: YQ==}
---
apiVersion: v1
kind: Secret
metadata: {name: a}
stringData: {password: a}
---
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels: {app: web}
  annotations: {shoal.dev/files: '{"from":{"a":"sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}}'}
spec:
  imagePullSecrets: [{name: a}]
  securityContext: {runAsUser: 1000, supplementalGroups: [1], sysctls: [{name: net.ipv4.tcp_keepalive_time, value: "1"}]}
  hostAliases: [{ip: 192.0.2.1, hostnames: [a.example]}]
  dnsConfig: {searches: [a.example], options: [{name: ndots, value: "2"}]}
  volumes:
  - {name: a, configMap: {name: a, items: [{key: A, path: a/b}]}}
  - {name: b, emptyDir: {sizeLimit: 1Mi}}
  - name: c
    projected:
      sources:
      - secret: {name: a}
      - serviceAccountToken: {path: token, audience: a}
      - downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}
  initContainers: [{name: init, image: "web:1", restartPolicy: Always}]
  containers:
  - name: main
    image: web:1
    command: [serve, $(A), $(B)]
    envFrom: [{configMapRef: {name: a}}]
    env:
    - {name: B, value: $(A)$(A)}
    - {name: C, valueFrom: {secretKeyRef: {name: a, key: password}}}
    - {name: D, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
    resources: {limits: {cpu: 100m, memory: 64Mi}}
    volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b, subPathExpr: $(B)}, {name: c, mountPath: /c}]
    readinessProbe: {httpGet: {port: 80, path: /a, httpHeaders: [{name: Host, value: a}]}}
    lifecycle: {preStop: {exec: {command: [a]}}}
    securityContext: {capabilities: {add: [NET_ADMIN], drop: [ALL]}}
