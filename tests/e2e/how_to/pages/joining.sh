start 'ready in' 'coracle server --runtime none'
as_admin
replace ID '"$(grep -oEm1 "[a-z0-9]{6}\.[a-z0-9]{16}" output | cut -c1-6)"'
run 'token ls'
cp data/agent-token old-token
run 'token rotate'
prints differ '! cmp old-token data/agent-token'
run '--print-kubeconfig'
prints system:bootstrap: 'kubectl --kubeconfig bootstrap.conf auth whoami'
replace 2030 2999
run 'bootstrap-token-abcdef'
prints system:bootstrap:abcdef 'kubectl --kubeconfig bootstrap.conf --token abcdef.0123456789abcdef auth whoami'
