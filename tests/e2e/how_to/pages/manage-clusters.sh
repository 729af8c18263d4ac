# A named cluster stands in for the default one, whose path is not unique.
unset CORACLE_DATA_DIR
export CORACLE_CLUSTER=main
run '--ingress'
kubectl create configmap kept
run 'coracle down'
kubectl get configmap kept
run '--cluster scale'
printed scale
replace 'set coracle' 'set main'
run 'cluster set'
prints hollow-100 'kubectl --context coracle-scale get nodes'
run 'rm --all'
test ! -e clusters/scale
run 'sudo'
test ! -e clusters/main
