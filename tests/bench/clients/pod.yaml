# A pod of a web application with a sidecar. The server adds defaults, tolerations, a token volume and managedFields.
metadata:
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    pod-template-hash: 7d9f8b6c5d
  annotations:
    prometheus.io/port: "9102"
    prometheus.io/scrape: "true"
spec:
  # No scheduler has this name, so that a pod without a node stays as it is.
  schedulerName: none
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: app
      image: registry.example/shop/app:1.2.3
      args: [--port=8080, --log-format=json]
      env:
        - {name: DATABASE_HOST, value: postgres.shop.svc.cluster.local}
        - {name: DATABASE_PASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
        - {name: LOG_LEVEL, value: info}
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      ports: [{name: http, containerPort: 8080, protocol: TCP}]
      livenessProbe: {httpGet: {path: /healthz, port: http}}
      readinessProbe: {httpGet: {path: /readyz, port: http}}
      resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
      volumeMounts: [{name: config, mountPath: /etc/app}]
    - name: metrics
      image: registry.example/shop/exporter:0.28.0
      resources: {requests: {cpu: 10m, memory: 32Mi}}
  volumes: [{name: config, configMap: {name: app}}]
