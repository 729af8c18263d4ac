apiVersion: v1
kind: ConfigMap
metadata:
  {name: settings, labels: {app: web}, annotations: {note: text}, finalizers: [example.com/hold],
   ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a, controller: true}]}
data: {a: b}
binaryData: {c: YQ==}
---
{apiVersion: v1, kind: Secret, metadata: {name: opaque}, data: {a: YQ==}, stringData: {b: c}}
---
{apiVersion: v1, kind: Secret, metadata: {name: ssh}, type: kubernetes.io/ssh-auth, immutable: true, data: {ssh-privatekey: YQ==}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls}, type: kubernetes.io/tls, data: {tls.crt: YQ==, tls.key: YQ==}}
---
{apiVersion: v1, kind: Secret, metadata: {name: basic}, type: kubernetes.io/basic-auth, data: {username: YQ==}}
---
{apiVersion: v1, kind: Secret, metadata: {name: registry}, type: kubernetes.io/dockerconfigjson, data: {.dockerconfigjson: e30=}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}, secrets: [{name: a}], imagePullSecrets: [{name: a}]}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {a: b}}, spec: {finalizers: [kubernetes]}, status: {phase: Active, conditions: [{type: A, status: "True"}]}}
---
apiVersion: v1
kind: Node
metadata: {name: worker}
spec: {podCIDR: 10.244.1.0/24, podCIDRs: [10.244.1.0/24], providerID: a, taints: [{key: a, value: b, effect: NoSchedule}]}
status:
  capacity: {cpu: "4", pods: "110"}
  allocatable: {cpu: "4"}
  addresses: [{type: InternalIP, address: 192.0.2.2}]
  conditions: [{type: Ready, status: "True"}]
  daemonEndpoints: {kubeletEndpoint: {Port: 10250}}
  images: [{names: [a], sizeBytes: 1}]
  nodeInfo: {swap: {capacity: 1}}
  runtimeHandlers: [{name: a, features: {}}]
  volumesAttached: [{name: a, devicePath: /a}]
---
apiVersion: v1
kind: Event
metadata: {name: seen}
involvedObject: {kind: Pod, namespace: default, name: web}
reason: Started
type: Normal
count: 1
source: {component: kubelet}
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: noted}
eventTime: "2002-01-01T00:00:00.000000Z"
regarding: {kind: Pod, namespace: default, name: web}
reportingController: example.com/a
reportingInstance: a
action: Start
reason: Started
type: Normal
series: {count: 2, lastObservedTime: "2002-01-01T00:00:00.000000Z"}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: leader}, spec: {holderIdentity: a, leaseDurationSeconds: 15}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 100}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: sandbox}
handler: runsc
overhead: {podFixed: {cpu: 100m}}
scheduling: {nodeSelector: {a: b}, tolerations: [{key: a, operator: Exists}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [""], resources: [pods], resourceNames: [a], verbs: [get]}]
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader}, rules: [{nonResourceURLs: [/a], verbs: [get]}], aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader}
roleRef: {kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: robot}, {kind: User, name: a}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader}
roleRef: {kind: ClusterRole, name: reader}
subjects: [{kind: ServiceAccount, name: robot, namespace: default}, {kind: Group, name: a}]
