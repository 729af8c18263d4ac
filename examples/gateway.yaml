# A Gateway on port 80, and a route that sends the requests for app.localhost to the Service `app`.
# The cluster needs --gateway.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: web
spec:
  gatewayClassName: coracle
  listeners:
  - name: http
    port: 80
    protocol: HTTP
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: app
spec:
  parentRefs:
  - name: web
  hostnames:
  - app.localhost
  rules:
  - backendRefs:
    - name: app
      port: 80
