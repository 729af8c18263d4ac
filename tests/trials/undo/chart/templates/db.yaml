apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {note: {{ .Values.note | default "first" | quote }} }
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata:
      labels: {app: db}
      annotations: {note: {{ .Values.note | default "first" | quote }} }
    spec:
      nodeSelector: {kubernetes.io/hostname: agent}
      containers:
      - name: db
        image: localhost/postgres:1
        imagePullPolicy: Never
        command:
        - sh
        - -c
        - |
          [ -d /data/db ] || { initdb -A trust --locale C -D /data/db && echo 'host all all all trust' >>/data/db/pg_hba.conf; }
          exec postgres -D /data/db -h '*'
        envFrom: [{secretRef: {name: db}}]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
