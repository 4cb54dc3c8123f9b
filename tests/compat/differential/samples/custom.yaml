customresourcedefinitions.v1.apiextensions.k8s.io:
  settled: Established
  object:
    metadata: {name: things.definitions.example.com}
    spec:
      group: definitions.example.com
      scope: Cluster
      names: {plural: things, kind: Thing}
      versions:
        - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
  mutate: [full]
  variants:
    other-name: {metadata: {name: others.definitions.example.com}}
    plain-group: {metadata: {name: things.example}, spec: {group: example}}
    unapproved: {metadata: {name: things.a.k8s.io}, spec: {group: a.k8s.io}}
    approved: {metadata: {name: things.a.k8s.io, annotations: {api-approved.kubernetes.io: unapproved}}, spec: {group: a.k8s.io}}
    same-list-kind: {spec: {names: {listKind: Thing}}}
    preserving: {spec: {preserveUnknownFields: true}}
    no-versions: {spec: {versions: []}}
    no-webhook: {spec: {conversion: {strategy: Webhook}}}
    webhook:
      spec: {conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: a, name: b}}}}}
    twice:
      spec:
        versions:
          - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
          - {name: v1, served: true, storage: false, schema: {openAPIV3Schema: {type: string}}}
    full:
      spec:
        scope: Namespaced
        names: {plural: things, singular: thing, kind: Thing, listKind: Things, shortNames: [th], categories: [all]}
        versions:
          - name: v1
            served: true
            storage: true
            deprecated: true
            deprecationWarning: old
            schema: {openAPIV3Schema: {type: object, properties: {color: {type: string}}}}
            subresources: {status: {}, scale: {specReplicasPath: .spec.a, statusReplicasPath: .status.a, labelSelectorPath: .status.b}}
            additionalPrinterColumns: [{name: Color, type: string, format: byte, jsonPath: .color, priority: 1}]
  versions:
    selectable: {selectableFields: [{jsonPath: .a}], schema: {openAPIV3Schema: {properties: {a: {type: string}}}}}
    not-selectable:
      selectableFields: [{jsonPath: .a}, {jsonPath: .b}, {jsonPath: .metadata.name}, {jsonPath: ""}]
      schema: {openAPIV3Schema: {properties: {a: {type: object}}}}
    metadata-labels: {schema: {openAPIV3Schema: {properties: {metadata: {type: object, properties: {labels: {type: object}}}}}}}
    metadata-name: {schema: {openAPIV3Schema: {properties: {metadata: {type: object, properties: {name: {type: string, maxLength: 5}}}}}}}
    kind-number: {schema: {openAPIV3Schema: {properties: {kind: {type: integer}}}}}
    root-map: {schema: {openAPIV3Schema: {additionalProperties: {type: string}}}}
    root-nullable: {schema: {openAPIV3Schema: {nullable: true}}}
    root-preserving: {schema: {openAPIV3Schema: {type: null, x-kubernetes-preserve-unknown-fields: true}}}
    root-incomplete: {schema: {openAPIV3Schema: {anyOf: [{properties: {a: {minimum: 1}}}]}}}
    root-choice-with-status: {subresources: {status: {}}, schema: {openAPIV3Schema: {anyOf: [{required: [a]}]}}}
  fields:
    untyped: {description: a}
    unknown-keyword: {type: string, surplus: 1}
    empty-keywords: {type: string, description: "", nullable: false, required: []}
    bad-keyword-type: {type: string, maxLength: many}
    reference: {$ref: a}
    null-type: {type: "null"}
    no-items: {type: array}
    tuple: {type: array, items: [{type: string}]}
    unique: {type: array, uniqueItems: true, items: {type: string}}
    both: {type: object, properties: {a: {type: string}}, additionalProperties: {type: string}}
    pattern-properties: {type: object, patternProperties: {a: {type: string}}}
    not-preserving: {type: object, x-kubernetes-preserve-unknown-fields: false}
    int-or-string: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
    typed-choice: {type: string, oneOf: [{type: string, description: a}]}
    incomplete: {type: object, anyOf: [{properties: {a: {minimum: 1}}}]}
    embedded-empty: {type: object, x-kubernetes-embedded-resource: true}
    embedded-string: {type: string, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
    default-type: {type: string, default: 1}
    default-range: {type: integer, minimum: 2, default: 1}
    default-unknown: {type: object, default: {a: 1}}
    list-type: {type: array, items: {type: string}, x-kubernetes-list-type: bag}
    list-type-on-string: {type: string, x-kubernetes-list-type: set}
    map-type: {type: object, x-kubernetes-map-type: loose}
    set-of-objects: {type: array, items: {type: object}, x-kubernetes-list-type: set}
    no-keys: {type: array, items: {type: object}, x-kubernetes-list-type: map}
    keys-alone: {type: array, items: {type: object}, x-kubernetes-list-map-keys: [a]}
    absent-key: {type: array, items: {type: object}, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a]}
    optional-key: {type: array, items: {type: object, properties: {a: {type: string}}}, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a]}
    rule: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}
  patterns: ['(', ')', '[a', '[b-a]', 'a**', '*a', 'a{2,1}', 'a{1001}', 'a{,1}', '(?=a)', '(?<n>a)', '(?i:a)(?-s)', '\1', '\_', '\y', '\x{110000}',
             '[[:alpha:]]', '[[:absent:]]', '[]a]', '[\d-a]', '\p{L}\pN', '\Q(\E+', 'a*?', 'a++', '\']
  updates:
    scope: {spec: {scope: Namespaced}}
    kind: {spec: {names: {kind: Other}}}
    short-name: {spec: {names: {shortNames: [th]}}}

widgets.v1.example.com: &widgets
  json_only: true
  definition:
    group: example.com
    scope: Namespaced
    names: {plural: widgets, kind: Widget, shortNames: [wd], categories: [toys]}
    versions:
      - &version
        name: v1
        served: true
        storage: true
        subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size, labelSelectorPath: .status.selector}}
        selectableFields: [{jsonPath: .spec.color}]
        additionalPrinterColumns:
          - {name: Size, type: integer, jsonPath: .spec.size}
          - {name: Port, type: string, jsonPath: '.spec.ports[?(@.name=="web")].port', priority: 1}
          - {name: Absent, type: boolean, jsonPath: .spec.absent}
        schema:
          openAPIV3Schema:
            type: object
            required: [spec]
            properties:
              status: {type: object, properties: {size: {type: integer}, selector: {type: string}}}
              spec:
                type: object
                properties:
                  size: {type: integer, format: int32, minimum: 0, maximum: 10, default: 1}
                  color: {type: string, enum: [red, green]}
                  ratio: {type: number, multipleOf: 0.25, minimum: 0, exclusiveMinimum: true}
                  code: {type: string, pattern: '^([a-z]+-)*(?i:x|yy){1,2}\d?$', minLength: 1, maxLength: 12}
                  note: {type: string, nullable: true}
                  since: {type: string, format: date-time}
                  address: {type: string, format: ipv4}
                  network: {type: string, format: cidr}
                  timeout: {type: string, format: duration}
                  target: {x-kubernetes-int-or-string: true}
                  tags: {type: array, maxItems: 2, items: {type: string}, x-kubernetes-list-type: set}
                  limits: {type: object, maxProperties: 2, additionalProperties: {type: object, properties: {max: {type: integer, default: 5}}}}
                  selector: {type: object, x-kubernetes-map-type: atomic, additionalProperties: {type: string}}
                  values: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  template: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
                  source: {type: object, properties: {a: {type: string}, b: {type: string}}, oneOf: [{required: [a]}, {required: [b]}]}
                  ports:
                    type: array
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [name, port, protocol]
                    items:
                      type: object
                      required: [name]
                      properties: {name: {type: string}, port: {type: integer, default: 80}, protocol: {type: string, default: TCP}}
      - {<<: *version, name: v1beta1, storage: false, deprecated: true}
  object: {spec: {color: red, ports: [{name: web}], tags: [a], selector: {a: b}, limits: {cpu: {}}, values: {a: {b: [1]}}}}
  change: {spec: {color: green, size: 2}}
  status: {size: 0, selector: a=b}
  mutate: [full]
  variants:
    no-spec: {spec: null}
    with-status: {status: {size: 1}}
    nested-unknown: {spec: {surplus: 1, limits: {cpu: {surplus: 1}}}}
    wrong-type: {spec: {size: one, tags: a}}
    fraction: {spec: {size: 1.5}}
    whole: {spec: {limits: {cpu: {max: 2.0}}}}
    too-large: {spec: {size: 11, code: aaaaaaaaaaaaaaaaa-x, tags: [a, b, c]}}
    no-multiple: {spec: {ratio: 0.3}}
    duplicates: {spec: {tags: [a, a], ports: [{name: a}, {name: a, port: 80}]}}
    null-item: {spec: {tags: [null]}}
    bad-day: {spec: {since: "2023-02-29T00:00:00Z"}}
    flag-target: {spec: {target: true}}
    full:
      spec:
        size: 3
        color: green
        ratio: 0.75
        code: ab-c-YYx1
        note: a
        since: "2024-02-29T01:02:03.5+01:00"
        address: 192.0.2.1
        network: 192.0.2.0/24
        timeout: 1h30s
        target: 1
        source: {a: a}
        ports: [{name: a, port: 1}]
        template: {apiVersion: v1, kind: Pod, spec: {a: b}}
  updates:
    invalid: {spec: {color: blue}}
    status: {status: {size: 3}}
    defaulted: {spec: {size: null}}

widgets.v1beta1.example.com: {<<: *widgets, mutate: []}

gadgets.v1.example.com:
  json_only: true
  definition:
    group: example.com
    scope: Cluster
    names: {plural: gadgets, kind: Gadget, listKind: Gadgets}
    versions:
      - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
  object: {spec: {a: 1}, status: {b: 0}}
  change: {status: {b: 1}}
