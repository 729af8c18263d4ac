coracle up -d --runtime hollow
run 'certs kubeconfig'
expect can-i yes
run 'create namespace'
coracle down
as_admin
serve server
run '--oidc-issuer-url'
stop
sample 'kind: Policy' >audit.yaml
serve server
run '--audit-policy-file'
kubectl --kubeconfig developer.conf get pods --namespace shop
prints '"username":"developer"' 'cat /var/log/coracle-audit.log'
