// Operator is a small controller with three planted bugs that its tests miss under envtest.
// docs/start/find-controller-bugs.md finds them, and fixes.patch mends them.
package main

import (
	"context"
	"os"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

func main() {
	ctrl.SetLogger(zap.New())
	if err := run(ctrl.SetupSignalHandler(), ctrl.GetConfigOrDie()); err != nil {
		ctrl.Log.Error(err, "the operator failed")
		os.Exit(1)
	}
}

// run reconciles Databases until the context ends.
func run(ctx context.Context, config *rest.Config) error {
	manager, err := ctrl.NewManager(config, ctrl.Options{Metrics: metrics.Options{BindAddress: "0"}})
	if err != nil {
		return err
	}
	err = ctrl.NewControllerManagedBy(manager).
		For(&Database{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Owns(&batchv1.Job{}).
		Complete(&Reconciler{Client: manager.GetClient(), Events: manager.GetEventRecorder("database-operator")})
	if err != nil {
		return err
	}
	return manager.Start(ctx)
}
