# No rule matches a resource that exists. admission.py tests the calls.
mutatingwebhookconfigurations.v1.admissionregistration.k8s.io:
  object: &object
    webhooks:
    - &webhook {name: a.example.com, clientConfig: {url: "https://192.0.2.1/a"}, sideEffects: None, admissionReviewVersions: [v1]}
  change: &change {webhooks: [{<<: *webhook, timeoutSeconds: 5}]}
  strategic: {webhooks: [{<<: *webhook, name: b.example.com}]}
  mutate: [full]
  variants:
    none: {webhooks: []}
    reinvoked: {webhooks: [{<<: *webhook, reinvocationPolicy: IfNeeded}]}
    full: &full
      webhooks:
      - <<: *webhook
        clientConfig: {service: {namespace: a, name: b, path: /c/d, port: 8443}, caBundle: AAAA}
        rules:
        - &rule {operations: [CREATE], apiGroups: [absent.example.com], apiVersions: [v1], resources: [a, a/b], scope: Cluster}
        failurePolicy: Ignore
        matchPolicy: Exact
        namespaceSelector: {matchLabels: {a: b}}
        objectSelector: {matchExpressions: [{key: a, operator: Exists}]}
        timeoutSeconds: 30
        matchConditions: [{name: a, expression: "request.userInfo.username != 'a'"}]

validatingwebhookconfigurations.v1.admissionregistration.k8s.io:
  object: *object
  change: *change
  variants:
    full: *full
    short-name: {webhooks: [{<<: *webhook, name: example.com}]}
    same-name: {webhooks: [*webhook, *webhook]}
    side-effects: {webhooks: [{<<: *webhook, sideEffects: Some}]}
    versions: {webhooks: [{<<: *webhook, admissionReviewVersions: [v2, v2]}]}
    both: {webhooks: [{<<: *webhook, clientConfig: {url: "https://a", service: {namespace: a, name: b}}}]}
    http: {webhooks: [{<<: *webhook, clientConfig: {url: "http://a"}}]}
    query: {webhooks: [{<<: *webhook, clientConfig: {url: "https://b@a/?c#d"}}]}
    path: {webhooks: [{<<: *webhook, clientConfig: {service: {namespace: a, name: b, path: "/a//B"}}}]}
    wildcards: {webhooks: [{<<: *webhook, rules: [{<<: *rule, operations: ["*", CREATE], apiVersions: ["*", v1], resources: ["*", a]}]}]}
    overlap: {webhooks: [{<<: *webhook, rules: [{<<: *rule, resources: [a/*, a/b, "*/c", d/c]}]}]}
    syntax: {webhooks: [{<<: *webhook, matchConditions: [{name: a, expression: "1 +"}]}]}
    not-bool: {webhooks: [{<<: *webhook, matchConditions: [{name: a, expression: object.a}]}]}
    unknown-field: {webhooks: [{<<: *webhook, matchConditions: [{name: a, expression: "request.absent == 1"}]}]}
    same-condition: {webhooks: [{<<: *webhook, matchConditions: [{name: a, expression: "true"}, {name: a, expression: "true"}]}]}
