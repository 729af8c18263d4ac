apiVersion: v1
kind: Service
metadata: {name: mariadb}
spec: {selector: {app: mariadb}, ports: [{port: 3306}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mariadb}
spec:
  selector: {matchLabels: {app: mariadb}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: mariadb}}
    spec:
      containers:
        - name: mariadb
          image: mariadb:debian
          env:
            - {name: MARIADB_DATABASE, value: shop}
            - {name: MARIADB_USER, value: clerk}
            - {name: MARIADB_PASSWORD, value: only-for-this-test}
          readinessProbe: {tcpSocket: {port: 3306}, periodSeconds: 1}
          resources: {limits: {memory: 512Mi}}
          securityContext: {seccompProfile: {type: RuntimeDefault}}
          volumeMounts: [{name: data, mountPath: /var/lib/mysql, subPath: mysql}]
