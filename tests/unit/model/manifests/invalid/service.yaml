apiVersion: v1
kind: Service
metadata: {name: a}
spec: {selector: {app: a}}
---
apiVersion: v1
kind: Service
metadata: {name: b.c}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: c}
spec:
  type: ClusterIP
  clusterIP: 192.0.2.1
  selector: {app: a}
  externalTrafficPolicy: Local
  externalIPs: [192.0.2.9]
  ports: [{port: 80, nodePort: 30080}, {port: 80, name: b}, {port: 99999, name: b}]
---
apiVersion: v1
kind: Service
metadata: {name: d}
spec: {type: ExternalName, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: e}
spec:
  type: NodePort
  clusterIP: None
  ipFamilies: [IPv6]
  selector: {app: a}
  ports: [{port: 80, nodePort: 80}, {port: 81, name: x, nodePort: 30001}, {port: 82, name: yy, nodePort: 30001}]
---
apiVersion: v1
kind: Service
metadata: {name: f}
spec: {type: ExternalName, externalName: example.com..}
---
apiVersion: v1
kind: Service
metadata: {name: g}
spec: {type: ExternalName, externalName: "."}
