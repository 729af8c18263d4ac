# A definition with two versions of one schema and no conversion webhook, as those of Gateway API have.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: routes.GROUP}
spec:
  group: GROUP
  scope: Namespaced
  names: {plural: routes, kind: Route}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: &columns
        - {name: Host, type: string, jsonPath: .spec.host}
        - {name: Phase, type: string, jsonPath: .status.phase}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema: &schema
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [host, rules]
              properties:
                host: {type: string, maxLength: 253, pattern: "^[a-z0-9][-a-z0-9.]*$"}
                rules:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  x-kubernetes-validations: [{rule: "self.all(a, self.exists_one(b, a.path == b.path))"}]
                  items:
                    type: object
                    required: [name, path, backend]
                    x-kubernetes-validations: [{rule: "self.path.startsWith('/')"}]
                    properties:
                      name: {type: string, maxLength: 63}
                      path: {type: string, maxLength: 1024}
                      match: {type: string, enum: [Exact, Prefix], default: Prefix}
                      headers: {type: object, additionalProperties: {type: string}}
                      backend:
                        type: object
                        properties:
                          service: {type: string, maxLength: 63}
                          port: {type: integer, minimum: 1, maximum: 65535}
                          weight: {type: integer, default: 1}
            status:
              type: object
              properties:
                phase: {type: string}
                message: {type: string}
    - name: v2
      served: true
      storage: false
      subresources: {status: {}}
      additionalPrinterColumns: *columns
      schema: *schema
