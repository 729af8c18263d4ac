apiVersion: v1
kind: ConfigMap
metadata: {name: nginx}
data:
  site.conf.template: |
    server {
        listen 8080;
        location = /greeting { return 200 "${GREETING}\n"; }
    }
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {app: nginx}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: nginx, labels: {app: nginx}}
spec:
  volumes: [{name: templates, configMap: {name: nginx}}]
  containers:
    - name: nginx
      image: nginx:debian
      env: [{name: GREETING, value: ahoy}]
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
      volumeMounts: [{name: templates, mountPath: /etc/nginx/templates}]
