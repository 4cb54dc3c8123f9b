# Addresses outside of the cluster, in both forms, and as `kubectl get -o yaml` exports them.
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {ports: [{port: 5432}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: db}
subsets:
- addresses: [{ip: 192.0.2.7}, {ip: 192.0.2.8, hostname: second, nodeName: m1}]
  notReadyAddresses: [{ip: 192.0.2.9}]
  ports: [{port: 5432}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: db-1
  labels: {kubernetes.io/service-name: db}
addressType: IPv4
ports: [{name: '', port: 5432, protocol: TCP, appProtocol: tcp}]
endpoints:
- addresses: [192.0.2.7]
  conditions: {ready: false, serving: true, terminating: false}
  targetRef: {kind: Pod, name: db-0, namespace: default}
- addresses: [192.0.2.8]
  zone: a
  hints: {forZones: [{name: a}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: nobody}
addressType: IPv4
