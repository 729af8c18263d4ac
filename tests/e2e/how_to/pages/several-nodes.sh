run 'get nodes'
printed node-3
run 'node add'
printed 'node node-4 is ready'
run '--publish'
prints node-2 'kubectl get nodes -l ingress-ready=true'
