# As in a CI job: one container has the daemon, and another one the client.
apiVersion: v1
kind: Pod
metadata: {name: docker}
spec:
  volumes: [{name: socket, emptyDir: {}}]
  containers:
    - name: client
      image: docker:debian
      command: [docker-init, --, sleep, inf]
      env: [{name: DOCKER_HOST, value: "unix:///socket/docker.sock"}]
      readinessProbe: {exec: {command: [docker, version]}, periodSeconds: 1, timeoutSeconds: 10}
      volumeMounts: [{name: socket, mountPath: /socket}]
    - name: daemon
      image: docker:debian
      args: [dockerd, "--host=unix:///socket/docker.sock"]
      securityContext: {privileged: true}
      volumeMounts: [{name: socket, mountPath: /socket}]
