services:
  object: {spec: {selector: {app: sample}, ports: [{name: http, port: 80}]}}
  change: {spec: {sessionAffinity: ClientIP}}
  strategic: {spec: {ports: [{name: https, port: 443}]}}
  updates:
    headless: {spec: {clusterIP: None, clusterIPs: [None]}}
    node-port: {spec: {type: NodePort}}
  mutate: [full]
  variants:
    no-ports: {spec: {ports: null}}
    same-ports: {spec: {ports: [{name: a, port: 80}, {name: b, port: 80}]}}
    unnamed-ports: {spec: {ports: [{port: 80}, {port: 81}]}}
    headless: {spec: {clusterIP: None}}
    headless-without-selector: {spec: {clusterIP: None, selector: null}}
    external-name: {spec: {type: ExternalName, externalName: example.com, selector: null, ports: null}}
    load-balancer: {spec: {type: LoadBalancer, ports: [{port: 8081}]}}
    source-ranges: {spec: {type: LoadBalancer, ports: [{port: 8081}], loadBalancerSourceRanges: [10.0.0.0/8, "2001:db8::/32"]}}
    source-ranges-invalid: {spec: {type: LoadBalancer, ports: [{port: 8081}], loadBalancerSourceRanges: [10.0.0.0/8, 10.0.0.1, ""]}}
    source-ranges-of-cluster-ip: {spec: {loadBalancerSourceRanges: [10.0.0.0/8]}}
    source-annotation:
      metadata: {annotations: {&ranges service.beta.kubernetes.io/load-balancer-source-ranges: "10.0.0.0/8, 192.0.2.0/24"}}
      spec: {type: LoadBalancer, ports: [{port: 8081}]}
    source-annotation-invalid: {metadata: {annotations: {*ranges : "10.0.0.0/8,"}}, spec: {type: LoadBalancer, ports: [{port: 8081}]}}
    source-annotation-of-cluster-ip: {metadata: {annotations: {*ranges : ""}}}
    shared-address:
      metadata: {annotations: {metallb.io/allow-shared-ip: a}}
      spec: {type: LoadBalancer, ports: [{port: 8081}]}
    metallb-address: {metadata: {annotations: {metallb.io/loadBalancerIPs: 192.0.2.20}}, spec: {type: LoadBalancer, ports: [{port: 8081}]}}
    kube-vip-address: {metadata: {annotations: {kube-vip.io/loadbalancerIPs: 192.0.2.20}}, spec: {type: LoadBalancer, ports: [{port: 8081}]}}
    foreign-address: {spec: {clusterIP: 192.0.2.1}}
    full:
      spec:
        type: NodePort
        externalTrafficPolicy: Local
        internalTrafficPolicy: Local
        publishNotReadyAddresses: true
        sessionAffinity: ClientIP
        sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
        selector: {app: sample}
        ports: [{name: a, port: 53, targetPort: dns, protocol: UDP, appProtocol: dns, nodePort: 30053}]

endpoints:
  object: {subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}
  change: {subsets: [{addresses: [{ip: 192.0.2.2}], ports: [{port: 80}]}]}
  mutate: [full]
  variants:
    loopback: {subsets: [{addresses: [{ip: 127.0.0.1}], ports: [{port: 80}]}]}
    full:
      subsets: [{notReadyAddresses: [{ip: 192.0.2.1, hostname: a}], ports: [{name: a, port: 80, protocol: UDP}]}]

endpointslices.v1.discovery.k8s.io:
  object: {addressType: IPv4, endpoints: [{addresses: [192.0.2.1]}], ports: [{port: 80}]}
  change: {ports: [{port: 81}]}
  updates:
    address-type: {addressType: FQDN, endpoints: [{addresses: [example.com]}]}
  mutate: [full]
  variants:
    ipv6: {addressType: IPv6, endpoints: [{addresses: ["2001:db8::1"]}]}
    full:
      addressType: IPv4
      endpoints: [{addresses: [192.0.2.1], hostname: a, conditions: {ready: false}}]
      ports: [{name: a, port: 80, protocol: UDP}]

ingresses.v1.networking.k8s.io:
  object: {spec: {ingressClassName: other, defaultBackend: &backend {service: {name: a, port: {number: 80}}}}}
  change: {spec: {defaultBackend: {service: {name: b}}}}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}
  mutate: [full]
  variants:
    empty: {spec: {defaultBackend: null}}
    full:
      spec:
        tls: [{hosts: [example.com], secretName: a}]
        rules: [{host: example.com, http: {paths: [{path: /a, pathType: Prefix, backend: *backend}]}}]

ingressclasses.v1.networking.k8s.io:
  object: {spec: {controller: example.com/ingress}}
  change: {metadata: {annotations: {a: b}}}
  updates:
    controller: {spec: {controller: example.com/other}}
  variants:
    parameters: {spec: {parameters: {kind: A, name: a}}}

networkpolicies.v1.networking.k8s.io:
  object: {spec: {podSelector: {}}}
  change: {spec: {podSelector: {matchLabels: {a: b}}}}
  mutate: [full]
  variants:
    full:
      spec:
        ingress: [{from: [{namespaceSelector: {}}], ports: [{port: 80, endPort: 90}]}]
        egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/28]}}], ports: [{protocol: UDP, port: dns}]}]
