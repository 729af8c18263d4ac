// Package operator tests the cluster of $KUBECONFIG with controller-runtime and client-go.
package operator

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applymeta "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

const finalizer = "example.com/farewell"

func greeting(text string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1", "kind": "Greeting",
		"metadata": map[string]any{"namespace": "default", "name": "hello"},
		"spec":     map[string]any{"text": text},
	}}
}

// reconciler keeps a ConfigMap with the text of each Greeting.
type reconciler struct{ client.Client }

func (r reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	object := greeting("")
	if err := r.Get(ctx, request.NamespacedName, object); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if object.GetDeletionTimestamp() != nil {
		controllerutil.RemoveFinalizer(object, finalizer)
		return ctrl.Result{}, r.Update(ctx, object)
	}
	if controllerutil.AddFinalizer(object, finalizer) {
		return ctrl.Result{}, r.Update(ctx, object)
	}
	text, _, _ := unstructured.NestedString(object.Object, "spec", "text")
	owner := applymeta.OwnerReference().WithAPIVersion(object.GetAPIVersion()).WithKind(object.GetKind()).
		WithName(object.GetName()).WithUID(object.GetUID()).WithController(true)
	wanted := applycore.ConfigMap(request.Name, request.Namespace).WithOwnerReferences(owner).
		WithData(map[string]string{"text": text})
	if err := r.Apply(ctx, wanted, client.FieldOwner("operator"), client.ForceOwnership); err != nil {
		return ctrl.Result{}, err
	}
	object.Object["status"] = map[string]any{"observedGeneration": object.GetGeneration()}
	return ctrl.Result{}, r.Status().Update(ctx, object)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	check := func(context.Context) (bool, error) { return holds(), nil }
	must(t, wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, check))
}

// The manager has a typed informer (protobuf) and a dynamic one (JSON), both with WatchList.
func TestOperator(t *testing.T) {
	ctrl.SetLogger(klog.Background())
	ctx, config := t.Context(), ctrl.GetConfigOrDie()
	_, err := envtest.InstallCRDs(config, envtest.CRDInstallOptions{Paths: []string{"../chart/crds"}})
	must(t, err)
	manager, err := ctrl.NewManager(config, ctrl.Options{
		LeaderElection: true, LeaderElectionID: "operator", LeaderElectionNamespace: "default",
		Metrics: metrics.Options{BindAddress: "0"},
	})
	must(t, err)
	api := manager.GetClient()
	must(t, ctrl.NewControllerManagedBy(manager).For(greeting("")).Owns(&corev1.ConfigMap{}).Complete(reconciler{api}))
	go manager.Start(ctx)

	apply := func(text string) error {
		return api.Apply(ctx, client.ApplyConfigurationFromUnstructured(greeting(text)), client.FieldOwner("test"))
	}
	if err := apply(""); !errors.IsInvalid(err) || !strings.Contains(err.Error(), "say something") {
		t.Fatalf("the rule did not refuse an empty text: %v", err)
	}
	object, owned := greeting(""), &corev1.ConfigMap{}
	key := client.ObjectKeyFromObject(object)
	for earlier, text := range []string{"hello", "ahoy"} {
		must(t, apply(text))
		eventually(t, func() bool { return api.Get(ctx, key, owned) == nil && owned.Data["text"] == text })
		eventually(t, func() bool {
			must(t, api.Get(ctx, key, object))
			observed, _, _ := unstructured.NestedInt64(object.Object, "status", "observedGeneration")
			return observed == int64(earlier+1)
		})
	}

	deleted := owned.UID
	must(t, api.Delete(ctx, owned))
	eventually(t, func() bool { return api.Get(ctx, key, owned) == nil && owned.UID != deleted })

	must(t, api.Delete(ctx, object))
	eventually(t, func() bool { return errors.IsNotFound(api.Get(ctx, key, object)) })
	eventually(t, func() bool { return errors.IsNotFound(api.Get(ctx, key, owned)) })
}
