# Helm checks different status fields for each kind.
{{- range $kind := list "StatefulSet" "DaemonSet" }}
---
apiVersion: apps/v1
kind: {{ $kind }}
metadata:
  name: {{ lower $kind }}
spec:
  selector:
    matchLabels:
      app: {{ lower $kind }}
  template:
    metadata:
      labels:
        app: {{ lower $kind }}
    spec:
      containers:
      - name: web
        image: shoal.example/web:{{ $.Values.image.tag }}
  {{- if eq $kind "StatefulSet" }}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  serviceName: site
  {{- end }}
{{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: statefulset}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: statefulset}}}
