apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: websites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: websites, kind: Website}
  versions:
    - name: v1
      served: true
      storage: true
      # The operator writes the status separately, so it cannot overwrite a user's change to the spec.
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.readyReplicas}
      additionalPrinterColumns:
        - {name: Pages, type: integer, jsonPath: .status.pages}
        - {name: Desired, type: integer, jsonPath: .spec.replicas}
        - {name: Ready, type: integer, jsonPath: .status.readyReplicas}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [pages]
              properties:
                pages: {type: object, additionalProperties: {type: string}, description: The text of each file.}
                replicas: {type: integer, minimum: 0, maximum: 10, default: 1, description: The number of web servers.}
            status:
              type: object
              properties:
                observedGeneration: {type: integer, description: The generation that the operator has last acted on.}
                pages: {type: integer}
                readyReplicas: {type: integer}
