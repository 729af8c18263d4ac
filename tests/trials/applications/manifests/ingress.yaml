apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: traefik}
rules:
  - apiGroups: ["", discovery.k8s.io, networking.k8s.io]
    resources: [nodes, services, secrets, endpointslices, ingresses, ingressclasses]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: traefik}
roleRef: {kind: ClusterRole, name: traefik}
subjects: [{kind: ServiceAccount, name: traefik, namespace: default}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: traefik}
spec:
  selector: {matchLabels: {app: traefik}}
  template:
    metadata: {labels: {app: traefik}}
    spec:
      serviceAccountName: traefik
      containers:
        - name: traefik
          image: applications:1
          command: [traefik, --providers.kubernetesingress, --global.checknewversion=false]
          ports: [{containerPort: 80, hostPort: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: prometheus}
spec:
  defaultBackend: {service: {name: prometheus, port: {number: 9090}}}
