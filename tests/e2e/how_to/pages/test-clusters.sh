operator
program go 'kubectl get widgets'
run 'get nodes'
printed node-1
program go 'kubectl get nodes'
run '--cluster-log'
grep -q DEBUG cluster.log

# The reader's chart.
program helm 'kubectl create deployment "$2" --image shop; kubectl rollout status deployment "$2"'
expect --from 1/1
run 'shop.state'
enter 'coracle run -- bash'
kubectl create configmap kept
before 'test reset' 'kubectl delete configmap kept'
run 'test reset'
kubectl get configmap kept
