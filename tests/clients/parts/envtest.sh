# Suites of controller-runtime, which start the binary as their etcd and their kube-apiserver.
ln -s "$binary" "$work/etcd"
ln -s "$binary" "$work/kube-apiserver"
ln -s "$(command -v kubectl)" "$work/kubectl"
KUBEBUILDER_ASSETS=$work go -C operator test -count=1 -vet=off -p 1 sigs.k8s.io/controller-runtime/pkg/{client,envtest}
