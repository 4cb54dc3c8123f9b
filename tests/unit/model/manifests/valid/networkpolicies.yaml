apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-all}
spec: {podSelector: {}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: database}
spec:
  podSelector: {matchLabels: {role: db}}
  ingress:
    - from:
        - ipBlock: {cidr: 172.17.0.0/16, except: [172.17.1.0/24]}
        - podSelector: {}
          namespaceSelector: {}
        - podSelector: {matchLabels: {role: frontend}}
      ports: [{port: 6379}, {protocol: UDP, port: 32000, endPort: 32768}, {port: http}]
    - {}
  egress:
    - to: [{ipBlock: {cidr: '2001:db8::/32'}}, {ipBlock: {cidr: '::/0'}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: nothing-leaves}
spec: {podSelector: {}, policyTypes: [Egress]}
