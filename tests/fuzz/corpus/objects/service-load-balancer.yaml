apiVersion: v1
kind: Service
metadata:
  name: dns
  annotations:
    metallb.io/allow-shared-ip: dns
    metallb.io/loadBalancerIPs: "192.0.2.53, 2001:db8::53"
    service.beta.kubernetes.io/load-balancer-source-ranges: "10.0.0.0/8, 192.0.2.0/24"
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: [" 198.51.100.0/24", "2001:db8::/32"]
  ports: [{port: 53, protocol: UDP}]
