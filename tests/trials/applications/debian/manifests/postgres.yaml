apiVersion: v1
kind: ConfigMap
metadata: {name: postgres}
data: {first.sql: create table first as select 'from the script'}
---
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {clusterIP: None, selector: {app: postgres}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      volumes: [{name: scripts, configMap: {name: postgres}}]
      containers:
        - name: postgres
          image: postgres:debian
          env:
            - {name: POSTGRES_PASSWORD, value: only-for-this-test}
            - {name: PGPASSWORD, value: $(POSTGRES_PASSWORD)}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
          securityContext: {seccompProfile: {type: RuntimeDefault}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: scripts, mountPath: /docker-entrypoint-initdb.d}
