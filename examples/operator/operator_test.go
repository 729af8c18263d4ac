package main

import (
	"context"
	"os"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
)

func TestNewDatabase(t *testing.T) {
	ctx, api := t.Context(), start(t)
	db := &Database{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "orders"},
		Spec:       DatabaseSpec{LoaderImage: "example.com/orders-loader:1"},
	}
	must(t, api.Create(ctx, db))
	key := client.ObjectKeyFromObject(db)
	must(t, wait.PollUntilContextTimeout(ctx, 20*time.Millisecond, 30*time.Second, true, func(ctx context.Context) (bool, error) {
		err := api.Get(ctx, key, db)
		return db.Status.Phase != "", err
	}))

	t.Run("has a password", func(t *testing.T) {
		must(t, api.Get(ctx, key, &corev1.Secret{}))
	})
	t.Run("has an address", func(t *testing.T) {
		must(t, api.Get(ctx, key, &corev1.Service{}))
	})
	t.Run("is loaded once", func(t *testing.T) {
		var jobs batchv1.JobList
		must(t, api.List(ctx, &jobs, client.InNamespace(db.Namespace), labels(db)))
		if len(jobs.Items) != 1 {
			t.Fatalf("%d Jobs load the database, want 1", len(jobs.Items))
		}
	})
}

// start runs an API server and the operator for one test. An existing cluster has its own operator.
func start(t *testing.T) client.Client {
	ctrl.SetLogger(zap.New())
	existing := os.Getenv("USE_EXISTING_CLUSTER") == "true"
	environment := &envtest.Environment{}
	if !existing {
		environment.CRDDirectoryPaths = []string{"config/crd.yaml"}
	}
	config, err := environment.Start()
	must(t, err)
	t.Cleanup(func() { must(t, environment.Stop()) })
	if !existing {
		ended := make(chan error)
		go func() { ended <- run(t.Context(), config) }()
		t.Cleanup(func() { must(t, <-ended) })
	}
	api, err := client.New(config, client.Options{})
	must(t, err)
	return api
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
