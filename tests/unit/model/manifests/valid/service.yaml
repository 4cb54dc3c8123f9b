# Services as they are written, and as `kubectl get -o yaml` exports them.
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: exported, uid: 6f2b0c9e-1111-4222-8333-444455556666, resourceVersion: "77"}
spec:
  type: NodePort
  clusterIP: 10.96.3.4
  clusterIPs: [10.96.3.4]
  ipFamilies: [IPv4]
  ipFamilyPolicy: SingleStack
  internalTrafficPolicy: Cluster
  externalTrafficPolicy: Local
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 10800}}
  selector: {app: dns}
  ports:
  - {name: dns, protocol: UDP, port: 53, nodePort: 30053}
  - {name: dns-tcp, protocol: TCP, port: 53, nodePort: 30053}
status: {loadBalancer: {}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}, publishNotReadyAddresses: true}
---
apiVersion: v1
kind: Service
metadata: {name: elsewhere}
spec: {type: ExternalName, externalName: db.example.org}
---
apiVersion: v1
kind: Service
metadata: {name: absolute}
spec: {type: ExternalName, externalName: example.com.}
