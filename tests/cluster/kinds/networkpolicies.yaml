apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: thing
  labels: {app: thing}
spec:
  podSelector: {matchLabels: {app: thing}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: client}}}]
      ports: [{port: 80, protocol: TCP}] # this list has no merge key, so kubectl always sees a change if a default is omitted
