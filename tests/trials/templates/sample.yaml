# The input of run_test.py, which replaces MARKERS with a directory of its own.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {given: "1"}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: needs-much}
spec:
  volumeClaimTemplates: [{metadata: {name: data}, spec: {storageClassName: elsewhere}}]
  template:
    spec:
      serviceAccountName: made-later
      nodeSelector: {disk: fast}
      securityContext: {runAsNonRoot: true}
      initContainers:
        - {name: prepare, image: example.invalid/prepare, envFrom: [{configMapRef: {name: made-later}}]}
        - {name: sidecar, image: example.invalid/sidecar, restartPolicy: Always}
      containers:
        - name: server
          image: example.invalid/server
          command: [server]
          readinessProbe: {httpGet: {port: 80}}
          env: [{name: ADDED, valueFrom: {configMapKeyRef: {name: settings, key: added}}}]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls}
            - {name: host, mountPath: /host}
      volumes:
        - {name: tls, secret: {secretName: made-later, items: [{key: tls.key, path: key}]}}
        - {name: host, hostPath: {path: MARKERS/made-by-the-node, type: DirectoryOrCreate}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: contradicts-itself}
spec:
  jobTemplate:
    spec:
      template:
        spec:
          initContainers: [{name: root, image: a, securityContext: {runAsNonRoot: true, runAsUser: 0}}]
          containers: [{name: never-reached, image: a}]
---
apiVersion: v1
kind: Pod
metadata: {name: invalid}
spec:
  containers: [{name: a, image: a, volumeMounts: [{name: undeclared, mountPath: /a}]}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: windows}
spec:
  template:
    spec:
      nodeSelector: {kubernetes.io/os: windows}
      containers: [{name: a, image: a}]
