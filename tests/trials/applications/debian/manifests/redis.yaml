# Only the image's VOLUME is writable.
apiVersion: v1
kind: Pod
metadata: {name: redis}
spec:
  containers:
    - name: redis
      image: redis:debian
      readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 1, timeoutSeconds: 10}
      securityContext: {readOnlyRootFilesystem: true}
