# A DaemonSet that serves each node's load on port 9100 in the Prometheus format. The name node-monitor resolves to all
# of its pods, so a scraper can discover them through DNS.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node-monitor
spec:
  selector:
    matchLabels: {app: node-monitor}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 1}
  template:
    metadata:
      labels: {app: node-monitor}
    spec:
      terminationGracePeriodSeconds: 2
      tolerations:
      - {operator: Exists}
      containers:
      - name: monitor
        image: busybox:1
        imagePullPolicy: IfNotPresent
        command:
        - sh
        - -c
        - |
          while :; do
            read -r load _ </proc/loadavg
            free=$(awk '/^MemAvailable/ {print $2}' /proc/meminfo)
            printf 'node_load1{node="%s"} %s\nnode_memory_available_kib{node="%s"} %s\n' \
              "$NODE" "$load" "$NODE" "$free" >/page/new
            mv /page/new /page/metrics
            sleep 5
          done &
          exec httpd -f -p 9100 -h /page
        env:
        - name: NODE
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        ports:
        - {name: metrics, containerPort: 9100}
        volumeMounts:
        - {name: page, mountPath: /page}
        readinessProbe:
          httpGet: {path: /metrics, port: metrics}
          periodSeconds: 1
        resources:
          requests: {cpu: 5m, memory: 4Mi}
          limits: {memory: 16Mi}
      volumes:
      - name: page
        emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: node-monitor
spec:
  clusterIP: None
  selector: {app: node-monitor}
  ports:
  - {name: metrics, port: 9100}
