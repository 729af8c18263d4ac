# The audit policy of --hardened. The first rule that matches a request decides.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
# Every access to credentials and configuration.
- level: Metadata
  resources:
  - resources: [secrets, configmaps, serviceaccounts/token]
# Health checks, heartbeats and the reads of the control plane would crowd out the rest.
- level: None
  nonResourceURLs: [/healthz, /livez, /readyz]
- level: None
  userGroups: ["system:nodes"]
  verbs: [get, update, patch]
  namespaces: [kube-node-lease]
- level: None
  users: ["system:kube-controller-manager", "system:kube-scheduler"]
  resources:
  - group: coordination.k8s.io
    resources: [leases]
- level: None
  users: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]
  verbs: [get, list, watch]
# Changes of permissions and of admission, with their bodies.
- level: Request
  verbs: [create, update, patch, delete, deletecollection]
  resources:
  - group: rbac.authorization.k8s.io
  - group: admissionregistration.k8s.io
- level: Metadata
