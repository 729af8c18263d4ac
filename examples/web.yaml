# The web server that is built into coracle, at port 8080 of the node: curl http://localhost:8080
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    app: web
spec:
  terminationGracePeriodSeconds: 5
  containers:
  - name: web
    image: coracle/hello:1
    ports:
    - name: http
      containerPort: 8080
      hostPort: 8080
    readinessProbe:
      httpGet:
        path: /
        port: http
