# The inputs of expressions.py, and the kinds of admission policies.
cel-rules:
  fields:
    valid: {type: integer, x-kubernetes-validations: [{rule: self > 0, message: small, reason: FieldValueForbidden}]}
    blank: {type: integer, x-kubernetes-validations: [{rule: " "}]}
    not-bool: {type: integer, x-kubernetes-validations: [{rule: self}]}
    blank-message: {type: integer, x-kubernetes-validations: [{rule: "true", message: " "}]}
    two-line-message: {type: integer, x-kubernetes-validations: [{rule: "true", message: "a\nb"}]}
    two-line-rule: {type: integer, x-kubernetes-validations: [{rule: "true &&\ntrue"}]}
    blank-expression: {type: integer, x-kubernetes-validations: [{rule: "true", messageExpression: " "}]}
    bad-expression: {type: integer, x-kubernetes-validations: [{rule: "true", messageExpression: absent}]}
    int-expression: {type: integer, x-kubernetes-validations: [{rule: "true", messageExpression: self}]}
    costly-expression: {type: integer, x-kubernetes-validations: [{rule: "true", messageExpression: "'a' + string(self)"}]}
    absent-path: {type: object, x-kubernetes-validations: [{rule: "true", fieldPath: .a}]}
    index-path: {type: object, properties: {a: {type: array, items: {type: integer}}}, x-kubernetes-validations: [{rule: "true", fieldPath: ".a[0]"}]}
    quoted-path: {type: object, properties: {a.b: {type: integer}}, x-kubernetes-validations: [{rule: "true", fieldPath: "['a.b']"}]}
    unused-old: {type: integer, x-kubernetes-validations: [{rule: "true", optionalOldSelf: false}]}
    optional-old: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf, optionalOldSelf: true}]}
    old-in-set: {type: array, x-kubernetes-list-type: set, items: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}
    old-in-map: {type: object, additionalProperties: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}
    bad-default: {type: integer, default: 0, x-kubernetes-validations: [{rule: self > 0}]}
    changing-default: {type: integer, default: 0, x-kubernetes-validations: [{rule: self > oldSelf}]}
    new-default: {type: integer, default: 0, x-kubernetes-validations: [{rule: oldSelf.hasValue(), optionalOldSelf: true}]}
    nested-default: {type: object, default: {a: 0}, properties: {a: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}}}
    unbounded-list: {type: array, items: {type: integer}, x-kubernetes-validations: [{rule: "self.all(x, x * x * x > x + 1)"}]}
    unbounded-map: {type: object, additionalProperties: {type: boolean}, x-kubernetes-validations: [{rule: "self.map(k, self[k]) != []"}]}
    unbounded-items:
      type: array
      items:
        type: object
        required: [a, b]
        properties: {a: {type: string, format: date-time}, b: {type: string, enum: [short, the longer one]}, c: {type: string, maxLength: 900}}
        x-kubernetes-validations: [{rule: self.c.contains(self.b)}]
  stored: {spec: {size: 9, fixed: a, counter: 5, tags: [a, too-long], limits: {a: 9}, ports: [{name: a, port: 0}, {name: b, port: 2}]}}
  schema:
    x-kubernetes-validations:
    - {rule: "!self.metadata.name.startsWith('bad') && self.kind == 'Rule'"}
    - {rule: "self.?status.size.orValue(0) <= self.?spec.size.orValue(0)", message: exceeds the spec, fieldPath: .status.size}
    properties:
      ready: {type: boolean, default: true}
      metadata: {type: object, properties: {name: {type: string, maxLength: 20, x-kubernetes-validations: [{rule: self != 'taken'}]}}}
      status:
        type: object
        properties: {size: {type: integer, x-kubernetes-validations: [{rule: self >= 0}]}}
      spec:
        type: object
        x-kubernetes-validations:
        - {rule: "!has(self.forbidden)", reason: FieldValueForbidden, fieldPath: .forbidden}
        - {rule: "!has(self.needs)", reason: FieldValueRequired, fieldPath: ".limits['a.b']", message: " is needed "}
        - {rule: "!has(self.twice)", reason: FieldValueDuplicate}
        - {rule: "!has(self.divisor) || 1 / self.divisor == 1"}
        - {rule: "!has(self.amount) || self.amount > 0", message: is not positive}
        properties:
          forbidden: {type: boolean}
          needs: {type: boolean}
          twice: {type: boolean}
          divisor: {type: integer}
          amount: {x-kubernetes-int-or-string: true}
          size: {type: integer, x-kubernetes-validations: [{rule: self < 5, messageExpression: "'%d is large'.format([self])"}]}
          note: {type: string, maxLength: 9, nullable: true, x-kubernetes-validations: [{rule: "false", message: fallback, messageExpression: self}]}
          fixed: {type: string, maxLength: 9, x-kubernetes-validations: [{rule: self == oldSelf, message: is immutable}]}
          counter: {type: integer, x-kubernetes-validations: [{rule: self >= oldSelf.orValue(1), optionalOldSelf: true}]}
          tags: {type: array, maxItems: 4, items: {type: string, maxLength: 9, x-kubernetes-validations: [{rule: size(self) < 5}]}}
          limits: {type: object, additionalProperties: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}}
          ports:
            type: array
            x-kubernetes-list-type: map
            x-kubernetes-list-map-keys: [name]
            x-kubernetes-validations: [{rule: size(self) != 2}]
            items:
              type: object
              required: [name]
              properties: {name: {type: string}, port: {type: integer, x-kubernetes-validations: [{rule: self > 0}, {rule: self >= oldSelf}]}}
  creates:
    empty: {}
    root: {metadata: {name: bad}}
    name: {metadata: {name: taken}}
    reasons: {spec: {forbidden: true, needs: true, twice: true}}
    error: {spec: {divisor: 0}}
    overload: {spec: {amount: a}}
    message: {spec: {size: 5}}
    blank-message: {spec: {note: " "}}
    two-line-message: {spec: {note: "a\nb"}}
    trimmed-message: {spec: {note: " a "}}
    no-old: {spec: {fixed: a, counter: 0}}
    items: {spec: {tags: [a, longer], limits: {a: 1, b: 5}, ports: [{name: a, port: 0}]}}
    blocked: {spec: {size: 5, ports: [{port: 1}]}}
  updates:
    unrelated: {metadata: {labels: {a: b}}}
    still-invalid: {spec: {size: 8}}
    repaired: {spec: {size: 1, tags: [a], limits: {a: 1}, ports: [{name: b, port: 2}]}}
    immutable: {spec: {fixed: b, counter: 4}}
    removed: {spec: {fixed: null}}
    atomic-list: {spec: {tags: [b, too-long]}}
    map: {spec: {limits: {b: 9}}}
    reordered: {spec: {ports: [{name: b, port: 2}, {name: a, port: 0}]}}
    correlated: {spec: {ports: [{name: b, port: 1}, {name: c, port: 1}, {name: a, port: 0}]}}
    status: {status: {size: 9}}
    status-negative: {status: {size: -1}}
    status-and-spec: {status: {size: 10}, spec: {size: 11}}

cel-policies:
  setup:
    /api/v1/namespaces/policies/configmaps:
    - {metadata: {name: large, labels: {limit: "yes"}}, data: {max: "5"}}
    - {metadata: {name: small, labels: {limit: "yes"}}, data: {max: "1"}}
    /apis/rbac.authorization.k8s.io/v1/namespaces/policies/roles:
    - {metadata: {name: reader}, rules: [{apiGroups: [""], resources: [pods/log], resourceNames: [a], verbs: [get]}]}
    /apis/rbac.authorization.k8s.io/v1/namespaces/policies/rolebindings:
    - metadata: {name: reader}
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
      subjects: [{kind: ServiceAccount, namespace: policies, name: reader}]
  cases:
    allowed: {policy: {validations: [{expression: object.data.size == '3'}]}}
    expression: {policy: &never {validations: [{expression: " 1 > 2 "}]}}
    message: {policy: {validations: [{expression: "true"}, {expression: "false", message: first, reason: Forbidden}, {expression: "false"}]}}
    too-large: {policy: {validations: [{expression: "false", reason: RequestEntityTooLarge}]}}
    computed: {policy: {validations: [{expression: "false", messageExpression: "'size ' + object.data.size"}]}}
    fallback: {policy: {validations: [{expression: "false", message: fallback, messageExpression: "string(object.absent)"}]}}
    error: {policy: {validations: &broken [{expression: object.absent == 1, reason: Forbidden}]}}
    ignored: {policy: {failurePolicy: Ignore, validations: *broken}}
    warned: {policy: {validations: [{expression: "false"}, {expression: object.absent == 1}]}, binding: {validationActions: [Warn, Audit]}}
    audited: {policy: *never, binding: {validationActions: [Audit]}}
    annotation: {policy: {auditAnnotations: [{key: a, valueExpression: string(object.data.size)}, {key: b, valueExpression: "null"}]}}
    annotation-error: {policy: {auditAnnotations: [{key: a, valueExpression: string(object.absent)}]}, binding: {validationActions: [Audit]}}
    variables:
      policy:
        variables: [{name: size, expression: int(object.data.size)}, {name: twice, expression: variables.size * 2}, {name: unused, expression: object.absent}]
        validations: [{expression: variables.twice < 6, messageExpression: string(variables.twice)}]
    variable-error: {policy: {variables: [{name: a, expression: object.absent}], validations: [{expression: variables.a == 1}]}}
    unmatched: {policy: {<<: *never, matchConditions: [{name: a, expression: object.absent == 1}, {name: b, expression: "false"}]}}
    condition-error: {policy: {<<: *never, matchConditions: [{name: a, expression: object.absent == 1}]}}
    other-name:
      policy: *never
      binding: {matchResources: {resourceRules: [{operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"], resourceNames: [a]}]}}
    excluded:
      policy: *never
      binding: {matchResources: {excludeResourceRules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [configmaps]}]}}
    other-namespace: {policy: *never, binding: {matchResources: {namespaceSelector: {matchLabels: {tier: other}}}}}
    namespace:
      policy: {validations: [{expression: "false", messageExpression: "'' + namespaceObject.metadata.labels.tier + namespaceObject.status.phase"}]}
      binding: {matchResources: {namespaceSelector: {matchLabels: {tier: test}}}}
    request:
      policy: &describe
        validations:
        - expression: request.operation == 'CREATE' && request.name != 'request'
          messageExpression: >-
            '%s %s %s/%s %s %s %s'.format([request.operation, request.resource.resource, request.namespace, request.name, request.dryRun,
            object == null ? '-' : object.data.size, oldObject == null ? '-' : oldObject.data.size])
    update: {policy: *describe, method: PUT}
    delete: {policy: *describe, method: DELETE}
    authorizer:
      policy:
        variables: [{name: logs, expression: "authorizer.serviceAccount('policies', 'reader').group('').resource('pods').subresource('log').namespace('policies')"}]
        validations:
        - expression: authorizer.requestResource.check('create').allowed() && authorizer.path('/metrics').check('get').allowed()
        - expression: variables.logs.name('a').check('get').allowed() && !variables.logs.check('get').errored()
        - expression: variables.logs.name('b').check('get').allowed()
    three-checks:
      policy: {validations: [{expression: "['get', 'list', 'watch'].all(verb, authorizer.requestResource.check(verb).allowed())"}]}
    param:
      policy: &limit
        paramKind: {apiVersion: v1, kind: ConfigMap}
        validations: [{expression: int(object.data.size) <= int(params.data.max), messageExpression: "'above ' + params.metadata.name"}]
      binding: {paramRef: {name: large, parameterNotFoundAction: Deny}}
    params: {policy: *limit, binding: {paramRef: {namespace: policies, selector: {matchLabels: {limit: "yes"}}, parameterNotFoundAction: Deny}}}
    no-reference: {policy: *limit}
    param-allowed: {policy: *limit, binding: {paramRef: {name: absent, parameterNotFoundAction: Allow}}}
    param-missing: {policy: *limit, binding: {paramRef: {name: absent, parameterNotFoundAction: Deny}, validationActions: [Warn]}}
    param-ignored: {policy: {<<: *limit, failurePolicy: Ignore}, binding: {paramRef: {name: absent, parameterNotFoundAction: Deny}}}
    param-scope:
      policy: {<<: *never, paramKind: {apiVersion: v1, kind: Namespace}}
      binding: {paramRef: {name: policies, namespace: policies, parameterNotFoundAction: Deny}}
    param-kind: {policy: {<<: *never, paramKind: {apiVersion: absent.example.com/v1, kind: Absent}}}
    last: {policy: *never}

validatingadmissionpolicies.v1.admissionregistration.k8s.io:
  object:
    spec:
      matchConstraints: {resourceRules: [&rule {operations: [CREATE], apiGroups: [absent.example.com], apiVersions: [v1], resources: [things]}]}
      validations: [{expression: "true"}]
  settled: observedGeneration
  change: {spec: {failurePolicy: Ignore}}
  mutate: [full]
  variants:
    full:
      spec:
        paramKind: {apiVersion: v1, kind: ConfigMap}
        matchConstraints: {matchPolicy: Exact, excludeResourceRules: [{<<: *rule, resourceNames: [a]}], objectSelector: {matchLabels: {a: b}}}
        matchConditions: [{name: a, expression: params != null}]
        variables: [{name: a, expression: "1"}]
        validations: [{expression: variables.a == 1, message: a, messageExpression: "'a'", reason: Forbidden}]
        auditAnnotations: [{key: a, valueExpression: "'a'"}]
    dynamic: {spec: {validations: [{expression: object.a}]}}
    no-params: {spec: {validations: [{expression: params == null}]}}
    later-variable: {spec: {variables: [{name: a, expression: variables.b}, {name: b, expression: "1"}]}}
    reserved-variable: {spec: {variables: [{name: in, expression: "1"}]}}
    variable-in-condition: {spec: {variables: [{name: a, expression: "true"}], matchConditions: [{name: a, expression: variables.a}]}}
    authorizer-in-message: {spec: {validations: [{expression: "true", messageExpression: authorizer.path('/').check('get').reason()}]}}
    same-keys: {spec: {auditAnnotations: [{key: a, valueExpression: "'a'"}, {key: a, valueExpression: "1"}]}}

validatingadmissionpolicybindings.v1.admissionregistration.k8s.io:
  object: {spec: {policyName: absent, validationActions: [Deny]}}
  change: {spec: {validationActions: [Audit, Warn]}}
  mutate: [full]
  variants:
    full: {spec: {paramRef: {name: a, namespace: a, parameterNotFoundAction: Deny}, matchResources: {resourceRules: [*rule]}}}
    all-params: {spec: {paramRef: {selector: {}, parameterNotFoundAction: Allow}, matchResources: {}}}
    name-and-selector: {spec: {paramRef: {name: a, selector: {}, parameterNotFoundAction: Allow}}}
    deny-and-warn: {spec: {validationActions: [Deny, Warn]}}
    same-actions: {spec: {validationActions: [Deny, Deny]}}
