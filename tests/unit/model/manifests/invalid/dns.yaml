apiVersion: v1
kind: Pod
metadata: {name: asks-nobody}
spec:
  dnsPolicy: None
  containers: [{name: a, image: "a:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: asks-strangely}
spec:
  hostNetwork: true
  dnsConfig: {nameservers: [dns.example]}
  containers: [{name: a, image: "a:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: unknown-policy}
spec:
  dnsPolicy: Cluster
  containers: [{name: a, image: "a:1"}]
