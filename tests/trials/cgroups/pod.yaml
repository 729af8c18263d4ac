apiVersion: v1
kind: Pod
metadata: {name: checks}
spec:
  restartPolicy: Never
  volumes: [{name: programs, hostPath: {path: PROGRAMS}}]
  containers:
    - name: limited
      image: coracle/hello:1
      resources: {limits: {memory: 64Mi, cpu: 900m}}
      volumeMounts: [{name: programs, mountPath: /programs, readOnly: true}]
    - name: greedy
      image: coracle/hello:1
      args: [allocate, "64"]
      resources: {limits: {memory: 24Mi}}
    - name: nested
      image: coracle/hello:1
      args: [sleep, "36000"]
      securityContext: {privileged: true}
