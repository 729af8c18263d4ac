# Suites of controller-runtime, which start the binary as their etcd and their kube-apiserver.
assets=$(XDG_CACHE_HOME=$work "$binary" envtest)
KUBEBUILDER_ASSETS=$assets go -C operator test -count=1 -vet=off -p 1 sigs.k8s.io/controller-runtime/pkg/{client,envtest}
