apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wd]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
      selectableFields: [{jsonPath: .spec.code}]
      additionalPrinterColumns: [{name: Port, type: integer, jsonPath: '.spec.ports[?(@.name=="a")].port'}]
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              x-kubernetes-validations:
                - {rule: 'self.size >= oldSelf.size', messageExpression: "'%d is less'.format([self.size])", fieldPath: .size}
                - {rule: "self.?since.optMap(t, t.getHours('UTC') < 24).orValue(true) && self.?code.orValue('').matches('^a|^$')"}
              oneOf: [{required: [code]}, {required: [since]}]
              properties:
                size: {type: integer, default: 1, maximum: 9, multipleOf: 1}
                code: {type: string, pattern: '^(?i:[a-z\d]{1,3}|\pL+)(-[[:alpha:]]*?)?\b$'}
                since: {type: string, format: date-time, nullable: true}
                values: {type: object, x-kubernetes-preserve-unknown-fields: true}
                limits: {type: object, additionalProperties: {x-kubernetes-int-or-string: true}}
                ports:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name, port]
                  items: {type: object, required: [name], properties: {name: {type: string}, port: {type: integer, default: 80}}}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: a, finalizers: [example.com/hold]}
spec: {code: a1-b, ports: [{name: a}], limits: {cpu: 1}, values: {a: [1]}}
---
fuzz: apply
apiVersion: example.com/v1
kind: Widget
metadata: {name: a}
spec: {size: 2, ports: [{name: a, port: 81}]}
---
fuzz: delete
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
