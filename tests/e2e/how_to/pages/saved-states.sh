# The reader's chart.
program helm 'kubectl create deployment "$2" --image shop; kubectl rollout status deployment "$2"'
expect --from 1/1
run 'shop.state'
enter 'coracle run -- bash'
kubectl create configmap kept
before 'test reset' 'kubectl delete configmap kept'
run 'test reset'
kubectl get configmap kept
