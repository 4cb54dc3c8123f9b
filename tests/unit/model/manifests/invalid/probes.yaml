# Probes that could never be answered.
apiVersion: v1
kind: Pod
metadata: {name: probes}
spec:
  containers:
  - name: a
    image: a:1
    startupProbe:
      exec: {command: [""]}
    readinessProbe:
      httpGet: {port: 80, scheme: HTTPS}
    livenessProbe:
      tcpSocket: {port: 80, host: database.example}
  - name: b
    image: b:1
    readinessProbe:
      httpGet:
        port: 80
        httpHeaders:
        - {name: X-Probe, value: "two\nlines"}
    volumeMounts:
    - {name: v, mountPath: /proc/sys}
  volumes:
  - {name: v}
