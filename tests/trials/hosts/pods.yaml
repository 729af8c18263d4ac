apiVersion: v1
kind: Pod
metadata:
  name: limited
spec:
  terminationGracePeriodSeconds: 5
  containers:
  - name: web
    image: coracle/hello:1
    resources:
      limits:
        memory: 200Mi
---
apiVersion: v1
kind: Pod
metadata:
  name: other-user
spec:
  terminationGracePeriodSeconds: 5
  securityContext:
    runAsUser: 1000
  containers:
  - name: web
    image: coracle/hello:1
---
# The built-in image speaks no TLS, so this pod borrows the curl of its host.
apiVersion: v1
kind: Pod
metadata:
  name: api-client
spec:
  terminationGracePeriodSeconds: 5
  containers:
  - name: web
    image: coracle/hello:1
    volumeMounts:
    - {name: bin, mountPath: /host/bin, readOnly: true}
    - {name: lib, mountPath: /host/lib, readOnly: true}
  volumes:
  - {name: bin, hostPath: {path: /usr/bin}}
  - {name: lib, hostPath: {path: /usr/lib/x86_64-linux-gnu}}
