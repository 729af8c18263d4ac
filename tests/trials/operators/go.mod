// Pins the public operators of ./run. They are built against one version of the Kubernetes libraries.
// Nothing here imports them, so `go mod tidy` would drop them: change versions with `go get`.
module coracle/tests/operators

go 1.26.0

require (
	github.com/cert-manager/trust-manager v0.25.0
	k8s.io/api v0.37.2
	k8s.io/apiextensions-apiserver v0.37.2
	k8s.io/apimachinery v0.37.2
	k8s.io/apiserver v0.37.2
	k8s.io/client-go v0.37.2
	k8s.io/component-base v0.37.2
	k8s.io/component-helpers v0.37.2
	sigs.k8s.io/controller-runtime v0.25.3
	sigs.k8s.io/jobset v0.12.0
	sigs.k8s.io/lws v0.10.0
)
