apiVersion: v1
kind: Endpoints
metadata: {name: a}
subsets:
- addresses: [{ip: 127.0.0.1}, {ip: 10.96.0.10}, {ip: 'fd00::1'}, {ip: db.example.org}, {ip: 169.254.169.254}]
  ports: [{port: 0}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: b, labels: {kubernetes.io/service-name: b}}
addressType: FQDN
endpoints: [{addresses: [192.0.2.1, 192.0.2.2]}, {conditions: {ready: true}}]
ports: [{name: sql}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: c, labels: {kubernetes.io/service-name: b}}
addressType: IPv6
endpoints: [{addresses: [224.0.0.1]}]
