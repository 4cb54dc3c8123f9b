# Custom resources. The viewer may list Backups in shop, but neither of the other kinds.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backups.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: backups, kind: Backup}
  versions:
  - {name: v1alpha1, served: true, storage: false, schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
  - name: v1
    served: true
    storage: true
    schema: *any
    additionalPrinterColumns:
    - {name: Target, type: string, jsonPath: .spec.target}
    - {name: Copies, type: integer, jsonPath: .spec.copies}
    - {name: Paused, type: boolean, jsonPath: .spec.paused}
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    - {name: Cipher, type: string, jsonPath: .spec.cipher, priority: 1}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
---
# Its names are those of a built-in resource.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: services.serving.example.com}
spec:
  group: serving.example.com
  scope: Namespaced
  names: {plural: services, kind: Service}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: vaults.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: vaults, kind: Vault}
  versions: [{name: v1beta1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: example.com/v1
kind: Backup
metadata: {name: orders, namespace: shop}
spec: {target: 's3://shop/orders', copies: 7, paused: false, cipher: aes-256}
status:
  conditions: [{type: Ready, status: 'True', reason: Uploaded, message: The latest copy is complete., lastTransitionTime: '2026-01-31T02:30:00Z'}]
---
apiVersion: example.com/v1
kind: Backup
metadata: {name: site}
spec: {target: 's3://site', copies: 2, paused: true}
---
apiVersion: serving.example.com/v1
kind: Service
metadata: {name: storefront, namespace: shop}
spec: {concurrency: 50}
status: {conditions: 3}
---
apiVersion: example.com/v1beta1
kind: Vault
metadata: {name: basement}
---
apiVersion: v1
kind: Event
metadata: {name: orders.1, namespace: shop}
involvedObject: {apiVersion: example.com/v1, kind: Backup, namespace: shop, name: orders}
type: Normal
reason: Pruned
message: Removed the oldest copy
---
apiVersion: v1
kind: Event
metadata: {name: storefront.1, namespace: shop}
involvedObject: {apiVersion: serving.example.com/v1, kind: Service, namespace: shop, name: storefront}
type: Normal
reason: WokenUp
message: A request has arrived
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: backups, namespace: shop}
rules: [{apiGroups: [example.com], resources: [backups], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: backups, namespace: shop}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: alice}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: backups}
