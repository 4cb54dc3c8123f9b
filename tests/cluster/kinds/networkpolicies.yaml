apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: thing
  labels: {app: thing}
spec:
  podSelector: {matchLabels: {app: thing}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: client}}}]
      ports: [{port: 80, protocol: TCP}] # lists of it have no merge key: with a default, kubectl always sees a change
