apiVersion: v1
kind: Secret
metadata: {name: database}
stringData: {password: only-for-this-test}
---
apiVersion: v1
kind: Service
metadata: {name: database}
spec: {clusterIP: None, selector: {app: database}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database}
spec:
  serviceName: database
  selector: {matchLabels: {app: database}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: database}}
    spec:
      securityContext:
        runAsUser: 65534
        fsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      volumes: [{name: secret, secret: {secretName: database}}]
      containers:
        - name: postgres
          image: applications:1
          command:
            - sh
            - -ec
            - |
              if [ ! -d $PGDATA ]; then
                initdb --pwfile /secret/password
                echo 'host all all all scram-sha-256' >>$PGDATA/pg_hba.conf
              fi
              chmod 700 $PGDATA
              exec postgres -h '*'
          env:
            - {name: PGDATA, value: /data/postgres}
            - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
          readinessProbe: {exec: {command: [pg_isready, -d, postgres]}, periodSeconds: 1}
          resources: {limits: {memory: 256Mi}}
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}]
