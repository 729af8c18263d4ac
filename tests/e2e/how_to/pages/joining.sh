start 'ready in' 'coracle server --runtime none'
as_admin
replace ID '"$(grep -oEm1 "[a-z0-9]{6}\.[a-z0-9]{16}" output | cut -c1-6)"'
run 'token ls'
cp data/agent-token old-token
run 'token rotate'
prints differ '! cmp old-token data/agent-token'
run '--print-kubeconfig'
prints system:bootstrap: 'kubectl --kubeconfig bootstrap.conf auth whoami'
# As with kubeadm, a token is a Secret, so kubectl can create one too.
kubectl -n kube-system create secret generic bootstrap-token-abcdef --type bootstrap.kubernetes.io/token \
    --from-literal token-id=abcdef --from-literal token-secret=0123456789abcdef \
    --from-literal usage-bootstrap-authentication=true --from-literal expiration=2999-01-01T00:00:00Z
prints system:bootstrap:abcdef 'kubectl --kubeconfig bootstrap.conf --token abcdef.0123456789abcdef auth whoami'
