apiVersion: apps/v1
kind: DaemonSet
metadata: {name: driver}
spec:
  selector: {matchLabels: {app: driver}}
  template:
    metadata: {labels: {app: driver}}
    spec:
      volumes: [{name: plugins, hostPath: {path: /var/lib/driver}}, {name: pods, emptyDir: {}}]
      containers:
      - name: driver
        image: driver:1
        securityContext: {privileged: true}
        volumeMounts:
        - {name: plugins, mountPath: /var/lib/driver, mountPropagation: Bidirectional}
        - {name: pods, mountPath: /pods, mountPropagation: Bidirectional}
      - name: reader
        image: reader:1
        volumeMounts: [{name: pods, mountPath: /pods, mountPropagation: HostToContainer}]
