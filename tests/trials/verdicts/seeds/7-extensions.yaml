apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wi], categories: [all]}
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}]
    selectableFields: [{jsonPath: .spec.size}]
    subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, required: [size], properties: {size: {type: integer}}, x-kubernetes-validations: [{rule: self.size > 0}]}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.local.example.com}, spec: {group: local.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 10}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: check}
webhooks:
- name: a.example.com
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: a, name: a, path: /a}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [gadgets]}]
  matchConditions: [{name: a, expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: change}
webhooks: [{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: "https://a.example.com/a"}, objectSelector: {matchLabels: {a: b}}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: check}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [gadgets], resourceNames: [a]}]}
  variables: [{name: a, expression: "1"}]
  validations: [{expression: "true", message: a}]
  auditAnnotations: [{key: a, valueExpression: "'a'"}]
status:
  typeChecking: {expressionWarnings: [{fieldRef: "spec.validations[0].expression", warning: a}]}
  conditions: [{type: Ready, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: sorts}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [gadgets]}]}
  validations: [{expression: "[2, 1].sort() == [1, 2]"}]
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: check}, spec: {policyName: other, validationActions: [Deny], paramRef: {name: a, parameterNotFoundAction: Deny}, matchResources: {}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: change}
spec:
  reinvocationPolicy: Never
  matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [gadgets]}]}
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}, {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/a'}]"}}]
---
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: change}, spec: {policyName: other, paramRef: {selector: {}, parameterNotFoundAction: Allow}}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: robots}
spec:
  priorityLevelConfiguration: {name: workload-low}
  distinguisherMethod: {type: ByUser}
  rules:
  - subjects: [{kind: ServiceAccount, serviceAccount: {namespace: a, name: a}}, {kind: User, user: {name: a}}, {kind: Group, group: {name: a}}]
    resourceRules: [{verbs: [get], apiGroups: [""], resources: [pods], namespaces: [a]}]
    nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]
---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: {name: robots}, spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {queues: 16, handSize: 4}}}}}
---
apiVersion: example.com/v1
kind: Gizmo
metadata: {name: custom, finalizers: [unqualified]}
spec: {size: 2, ratio: 0.5, ready: true, since: "2002-01-01T00:00:00Z", parts: [a, b]}
status: {size: 1, conditions: [{type: Ready, status: "True"}]}
beside:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gizmos.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: gizmos, kind: Gizmo}
    versions:
    - name: v1
      served: true
      storage: true
      deprecated: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
      additionalPrinterColumns:
      - {name: Size, type: integer, format: int32, jsonPath: .spec.size}
      - {name: Ratio, type: number, priority: 1, jsonPath: .spec.ratio}
      - {name: Flag, type: boolean, jsonPath: .spec.ready}
      - {name: Since, type: date, jsonPath: .spec.since}
      - {name: Parts, type: string, jsonPath: .spec.parts}
      - {name: Part, type: string, jsonPath: ".spec.parts[*]"}
      - {name: Mistyped, type: integer, jsonPath: .spec.ready}
      - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
