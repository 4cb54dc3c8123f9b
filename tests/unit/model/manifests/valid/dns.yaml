apiVersion: v1
kind: Pod
metadata: {name: asks-others}
spec:
  hostname: db-0
  subdomain: db
  dnsPolicy: None
  dnsConfig:
    nameservers: [192.0.2.53, "2001:db8::53"]
    searches: [corp.example]
    options: [{name: ndots, value: "2"}, {name: edns0}]
  containers: [{name: a, image: "a:1"}]
