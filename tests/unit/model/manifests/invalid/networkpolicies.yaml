apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: wrong}
spec:
  podSelector: {}
  policyTypes: [ingress]
  ingress:
    - from:
        - ipBlock: {cidr: 172.17.0.0}
        - ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}
        - podSelector: {}
          ipBlock: {cidr: 10.0.0.0/8}
        - {}
      ports:
        - {port: 80, endPort: 79}
        - {port: web, endPort: 79}
        - {port: 0}
