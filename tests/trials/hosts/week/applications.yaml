# Both applications are Guaranteed, so that neither the kernel nor the kubelet has a reason to prefer another pod.
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {selector: {app: postgres}, ports: [{port: 5432}]}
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
      containers:
        - name: postgres
          image: postgres:week
          env: [{name: POSTGRES_PASSWORD, value: only-for-this-test}]
          resources: {limits: {cpu: 500m, memory: 160Mi, ephemeral-storage: 50Mi}}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 5, timeoutSeconds: 30}
          lifecycle:
            preStop:
              exec: {command: [sh, -c, cat /proc/sys/kernel/random/boot_id >>/var/lib/postgresql/hooks]}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: page}
data: {index.html: the page of the week}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: page}
spec:
  selector: {matchLabels: {app: page}}
  template:
    metadata: {labels: {app: page}}
    spec:
      volumes: [{name: page, configMap: {name: page}}]
      containers:
        - name: page
          image: tools:week
          command: [sh, -c, trap exit TERM; busybox httpd -f -h /page & wait]
          resources: {limits: {cpu: 200m, memory: 32Mi, ephemeral-storage: 10Mi}}
          volumeMounts: [{name: page, mountPath: /page}]
---
apiVersion: v1
kind: Service
metadata: {name: page}
spec: {selector: {app: page}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: page}
spec:
  rules:
    - host: page.example
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: page, port: {number: 80}}}}]
