apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: thing, labels: {app: thing, kubernetes.io/service-name: thing}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.7], conditions: {ready: true}}]
ports: [{name: db, port: 5432, protocol: TCP}]
