apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: prometheus}
rules:
  - {apiGroups: [""], resources: [nodes, nodes/proxy, services, endpoints, pods], verbs: [get, list, watch]}
  - {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus}
roleRef: {kind: ClusterRole, name: prometheus}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus}
data:
  prometheus.yml: |
    global: {scrape_interval: 2s}
    scrape_configs:
      - job_name: apiserver
        <<: &account
          scheme: https
          tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
          bearer_token_file: /var/run/secrets/kubernetes.io/serviceaccount/token
        kubernetes_sd_configs: [{role: endpoints}]
        relabel_configs: [{source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}]
      - job_name: cadvisor
        <<: *account
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {target_label: __address__, replacement: "kubernetes.default.svc:443"}
          - source_labels: [__meta_kubernetes_node_name]
            target_label: __metrics_path__
            replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor
---
apiVersion: v1
kind: Service
metadata: {name: prometheus}
spec: {selector: {app: prometheus}, ports: [{port: 9090}]}
---
apiVersion: v1
kind: Pod
metadata: {name: prometheus, labels: {app: prometheus}}
spec:
  serviceAccountName: prometheus
  volumes: [{name: config, configMap: {name: prometheus}}]
  containers:
    - name: prometheus
      image: applications:1
      command: [prometheus, --config.file=/config/prometheus.yml]
      readinessProbe: {httpGet: {port: 9090, path: /-/ready}, periodSeconds: 1}
      volumeMounts: [{name: config, mountPath: /config}]
