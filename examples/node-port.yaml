# A Service for the pods of `kubectl create deployment hello --image=coracle/hello:1`, at a port of the
# node: curl http://localhost:30080
apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  type: NodePort
  selector:
    app: hello
  ports:
  - name: http
    port: 80
    targetPort: 8080
    nodePort: 30080
