# The Gateway API. The definitions accept any spec and status, so Shoal's own checks are the only ones. The variants in
# `mutate` have every field that Shoal reads, which scripts/checks/kinds verifies. The boundary test also uses these samples.
gatewayclasses.v1.gateway.networking.k8s.io:
  json_only: true
  definition: &definition
    group: &group gateway.networking.k8s.io
    scope: Cluster
    names: {plural: gatewayclasses, kind: GatewayClass}
    versions:
      - &version
        name: v1
        served: true
        storage: true
        subresources: {status: {}}
        schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
  fixture: {metadata: {name: shoal}}
  object: {spec: {controllerName: shoal.dev/gateway}}
  settled_in_shoal: Accepted
  change: {spec: {description: a}}
  status:
    conditions: &conditions
      - {type: Accepted, status: "True", reason: Accepted, message: "", lastTransitionTime: "2024-01-01T00:00:00Z"}
      - {type: example.com/Other, status: "True", reason: Other, message: "", lastTransitionTime: "2024-01-01T00:00:00Z"}
  mutate: [full]
  variants:
    foreign: {spec: {controllerName: example.com/other}}
    full: {spec: {controllerName: shoal.dev/gateway, parametersRef: &parameters {group: "", kind: ConfigMap, name: a}}}

gateways.v1.gateway.networking.k8s.io:
  json_only: true
  definition: {<<: *definition, scope: Namespaced, names: {plural: gateways, kind: Gateway}}
  fixture:
    metadata: {name: parent}
    spec: {listeners: [{name: http, port: 80, protocol: HTTP, hostname: "*.routes.example", allowedRoutes: {namespaces: {from: All}}}]}
  object:
    spec: {gatewayClassName: shoal, listeners: [{name: http, port: 80, protocol: HTTP, hostname: sample.gateways.example}]}
  settled_in_shoal: Accepted
  change: {spec: {listeners: [{name: http, port: 80, protocol: HTTP, hostname: other.gateways.example}]}}
  status: {conditions: *conditions, listeners: [{name: http, attachedRoutes: 1, conditions: *conditions}]}
  mutate: [full, address, unsupported]
  variants:
    foreign: {spec: {gatewayClassName: other, addresses: [{value: 192.0.2.20}]}}
    full:
      spec:
        gatewayClassName: shoal
        listeners:
          - name: https
            port: 443
            protocol: HTTPS
            hostname: sample.gateways.example
            tls: {mode: Terminate, certificateRefs: [{group: "", kind: Secret, namespace: default, name: thing}]}
            allowedRoutes:
              kinds: [{group: *group, kind: HTTPRoute}]
              namespaces:
                from: Selector
                selector:
                  matchLabels: {kubernetes.io/metadata.name: default}
                  matchExpressions: [{key: a, operator: NotIn, values: [b]}]
    address: {spec: {addresses: [{type: IPAddress, value: 192.0.2.20}]}}
    unsupported:
      spec:
        infrastructure: {parametersRef: *parameters}
        tls: {backend: {}}
        listeners: [{name: https, port: 443, protocol: HTTPS, tls: {options: {a: b}, frontendValidation: {}}}]

httproutes.v1.gateway.networking.k8s.io:
  json_only: true
  definition: {<<: *definition, scope: Namespaced, names: {plural: httproutes, kind: HTTPRoute}}
  object:
    spec:
      parentRefs: [&parent {group: *group, kind: Gateway, namespace: default, name: parent, sectionName: http, port: 80}]
      hostnames: [sample.http.routes.example]
      rules: [{backendRefs: [&backend {name: thing, port: 80}]}]
  settled_in_shoal: Accepted
  change: &change {spec: {rules: [{backendRefs: [{name: other, port: 80}]}]}}
  status: &route_status {parents: [{parentRef: *parent, controllerName: shoal.dev/gateway, conditions: *conditions}]}
  mutate: [full, redirect, unsupported]
  variants:
    foreign: &foreign {spec: {parentRefs: [{name: other}]}}
    full:
      spec:
        parentRefs: [*parent]
        hostnames: [sample.http.routes.example]
        rules:
          - matches:
              - path: {type: PathPrefix, value: /a}
                method: GET
                headers: &values [{type: Exact, name: a, value: b}]
                queryParams: *values
            filters:
              - &modifier
                type: RequestHeaderModifier
                requestHeaderModifier: {set: [{name: c, value: d}], add: [{name: e, value: f}], remove: [g]}
              - {type: URLRewrite, urlRewrite: {hostname: example.com, path: {type: ReplaceFullPath, replaceFullPath: /}}}
              - {type: RequestMirror, requestMirror: {backendRef: *backend, fraction: {numerator: 1, denominator: 1}}}
            backendRefs:
              - <<: &full_backend {group: "", kind: Service, namespace: default, name: thing, port: 80, weight: 1}
                filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: h, value: i}]}}]
            timeouts: {request: 60s, backendRequest: 50s}
    redirect:
      spec:
        rules:
          - filters:
              - type: RequestRedirect
                requestRedirect:
                  scheme: https
                  hostname: example.com
                  port: 8443
                  statusCode: 301
                  path: {type: ReplacePrefixMatch, replacePrefixMatch: /b}
    unsupported:
      spec:
        rules: [{filters: [{type: ExtensionRef, extensionRef: *parameters}], retry: {}, sessionPersistence: {}}]

grpcroutes.v1.gateway.networking.k8s.io:
  json_only: true
  definition: {<<: *definition, scope: Namespaced, names: {plural: grpcroutes, kind: GRPCRoute}}
  object: {spec: {parentRefs: [*parent], hostnames: [sample.grpc.routes.example], rules: [{backendRefs: [*backend]}]}}
  settled_in_shoal: Accepted
  change: *change
  status: *route_status
  mutate: [full]
  variants:
    foreign: *foreign
    full:
      spec:
        parentRefs: [*parent]
        hostnames: [sample.grpc.routes.example]
        rules:
          - matches: [{method: {type: Exact, service: a, method: b}, headers: *values}]
            filters: [*modifier, {type: RequestMirror, requestMirror: {backendRef: *backend, percent: 100}}]
            backendRefs: [*full_backend]

# Like the standard definition, this one has no status, and stores an older version.
referencegrants.v1.gateway.networking.k8s.io: &grants
  json_only: true
  definition:
    <<: *definition
    scope: Namespaced
    names: {plural: referencegrants, kind: ReferenceGrant}
    versions: [{<<: *version, storage: false, subresources: {}}, {<<: *version, name: v1beta1, subresources: {}}]
  object: &grant
    spec: {from: [{group: *group, kind: HTTPRoute, namespace: other}], to: [{group: "", kind: Service, name: thing}]}
  change: {spec: {to: [{group: "", kind: Secret}]}}
  mutate: [full]
  variants:
    full: *grant

referencegrants.v1beta1.gateway.networking.k8s.io: {<<: *grants, mutate: []}
