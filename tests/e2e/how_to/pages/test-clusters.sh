operator
program go 'kubectl get widgets'
run 'get nodes'
printed node-1
mkdir config/rbac
account controller-manager >config/rbac/account.yaml
echo 'resources: [account.yaml]' >config/rbac/kustomization.yaml
kubectl create namespace system --dry-run=client -o yaml >namespace.yaml
program test.sh 'KUBECONFIG=$CORACLE_CONTROLLER_KUBECONFIG kubectl auth whoami'
ln -s tools/test.sh .
run 'kustomize'
printed system:serviceaccount:system:controller-manager
program go 'kubectl get nodes'
run '--cluster-log'
grep -q DEBUG cluster.log
