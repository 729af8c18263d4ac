needs jq
operator
run 'report.html'
grep -q secrets report.html
run 'role.yaml'
grep -q secrets role.yaml
{ kubectl create namespace system --dry-run=client -o yaml; echo ---; account manager; } >rbac.yaml
cp tools/go tools/suite
program go 'suite; KUBECONFIG=$CORACLE_CONTROLLER_KUBECONFIG kubectl auth whoami'
run '--controller-account'
printed system:serviceaccount:system:manager
enter 'coracle run --controller ./manager -- bash'
expect report secrets
run '--user controller'
run 'jq -e'
kubectl create deployment widget --image widget --dry-run=client -o yaml >widget.yaml
expect 'get deployment' 1/1
run 'test quiet'
