# examples/operator/check runs a real suite.
program go '"$KUBEBUILDER_ASSETS/etcd" --version; "$KUBEBUILDER_ASSETS/kube-apiserver" --version'
run 'go test'
printed 'etcd Version'
run 'CORACLE_ENVTEST'
printed kube-apiserver
