# Commits rows from a server to the agent, through the cluster's DNS and a Service.
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeName: server-2
  containers:
  - name: writer
    image: localhost/postgres:1
    env: [{name: PGCONNECT_TIMEOUT, value: "30"}]
    command:
    - sh
    - -c
    - |
      until psql -Xq -h db -c 'create table if not exists orders (id int)' 2>/dev/null; do sleep 1; done
      while sleep 0.2; do
        id=$((id + 1))
        psql -XAtq -h db -c "insert into orders values ($id) returning id"
      done
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: localhost/postgres:1
        command: [sh, -c, "echo open >/tmp/index.html; exec busybox httpd -f -p 8080 -h /tmp"]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  defaultBackend: {service: {name: web, port: {number: 8080}}}
