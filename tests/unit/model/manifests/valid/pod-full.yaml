# Every supported field of a pod at least once.
apiVersion: v1
kind: Pod
metadata:
  name: full
  namespace: shop
  labels: {app: full, tier: "1", empty: ""}
  annotations:
    example.com/Note: "text with \"quotes\", ünïcödé and a\nline"
  uid: 11111111-2222-3333-4444-555555555555
  resourceVersion: "77"
  creationTimestamp: null
spec:
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 0
  nodeSelector: {disk: ssd}
  nodeName: ""
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions:
          - {key: topology.kubernetes.io/zone, operator: In, values: [a, b]}
          - {key: example.com/cores, operator: Gt, values: ["7"]}
  hostname: full-host
  activeDeadlineSeconds: 3600
  shareProcessNamespace: true
  hostAliases:
    - {ip: 192.0.2.9, hostnames: [db.example, db]}
    - {ip: "::1", hostnames: [self]}
  tolerations:
  - key: dedicated
    value: shop
    effect: NoSchedule
  - operator: Exists
    effect: NoExecute
    tolerationSeconds: 0
  securityContext:
    runAsUser: 1000
    runAsGroup: 1000
    supplementalGroups: [3000, 4000]
    fsGroup: 2000
    sysctls: [{name: net.ipv4.tcp_keepalive_time, value: "600"}]
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  initContainers:
  - name: prepare
    image: registry.example:5000/tools/prepare@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    command: [sh, -c]
    args: ["echo hello > /data/hello"]
    volumeMounts:
    - {name: data, mountPath: /data/}
  containers:
  - name: main
    image: shop/main:v2.1
    imagePullPolicy: Never
    command: ["/bin/main"]
    args: ["--name=$(NAME)", ""]
    workingDir: /srv
    ports:
    - {name: http, containerPort: 8080, hostPort: 80, hostIP: 192.0.2.7}
    - {name: dns, containerPort: 53, protocol: UDP}
    env:
    - {name: PLAIN, value: "1"}
    - {name: EMPTY, value: ""}
    - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: SPACE, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}}
    - {name: UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
    - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
    - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    - {name: APP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
    - {name: NOTE, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['example.com/Note']"}}}
    resources:
      requests: {cpu: 0.25, memory: 64Mi, ephemeral-storage: 1Gi}
      limits: {cpu: 1500m, memory: 134217728, ephemeral-storage: 2G, nvidia.com/gpu: 1}
    volumeMounts:
    - {name: data, mountPath: /data, readOnly: true, subPath: main/data}
    - {name: cache, mountPath: //var///cache, subPathExpr: "$(SPACE)/$(NAME)"}
    - {name: host, mountPath: /host/log}
    startupProbe:
      tcpSocket: {port: http}
      failureThreshold: 30
    readinessProbe:
      httpGet:
        port: 8080
        path: "ready?of=a b%20c%"
        scheme: HTTPS
        httpHeaders:
        - {name: X-Probe, value: shoal}
      initialDelaySeconds: 2
      timeoutSeconds: 3
    livenessProbe:
      exec: {command: [cat, /tmp/alive]}
      periodSeconds: 5
      terminationGracePeriodSeconds: 7
    securityContext:
      runAsUser: 1001
      runAsNonRoot: false
      readOnlyRootFilesystem: true
      allowPrivilegeEscalation: false
      capabilities:
        add: [NET_ADMIN, cap_chown]
        drop: [ALL]
    lifecycle:
      postStart:
        httpGet: {port: http, path: /warm-up}
      preStop:
        exec: {command: [sh, -c, "echo $(NAME) ends"]}
  - name: helper
    image: localhost/helper
    readinessProbe:
      grpc: {port: 5000, service: shop.Stock}
    lifecycle:
      preStop:
        sleep: {seconds: 5}
    securityContext:
      privileged: true
      seccompProfile: {type: Unconfined}
  volumes:
  - name: data
    emptyDir: {}
  - name: cache
    emptyDir: {medium: Memory, sizeLimit: 64Mi}
  - name: host
    hostPath: {path: /var/log, type: Directory}
  - name: nothing
status:
  phase: Running
