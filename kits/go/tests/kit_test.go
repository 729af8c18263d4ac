// Tests of the kit from a module of its own, as users have. kits/check runs them.
package tests

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	coraclekube "coracle-kube"
	"coracle-kube/e2e"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/e2e-framework/pkg/envconf"
	"sigs.k8s.io/e2e-framework/pkg/envfuncs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustFail(t *testing.T, err error, with string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), with) {
		t.Fatalf("want an error with %q, got %v", with, err)
	}
}

func TestTheControllerMeetsFaultsAndIsInTheReport(t *testing.T) {
	ctx := t.Context()
	cluster := coraclekube.New(t, coraclekube.Options{CRDs: []string{"../../testdata/widgets.yaml"}, Level: "api"})
	admin, controller := kubernetes.NewForConfigOrDie(cluster.Config), kubernetes.NewForConfigOrDie(cluster.ControllerConfig)
	list := func(client *kubernetes.Clientset) error {
		return client.RESTClient().Get().AbsPath("/apis/example.com/v1/widgets").Do(ctx).Error()
	}
	must(t, cluster.SetRules(ctx, "faults: [{fault: error, resource: widgets, times: always}]"))
	must(t, list(admin))
	if err := list(controller); !apierrors.IsInternalError(err) {
		t.Fatalf("the controller got %v", err)
	}
	must(t, cluster.ClearRules(ctx))
	must(t, list(controller))
	must(t, cluster.WaitUntilQuiet(ctx))
	report, err := cluster.Report(ctx, "--user=controller")
	must(t, err)
	if rows := report["requests"].([]any); len(rows) != 1 || rows[0].(map[string]any)["resource"] != "widgets" {
		t.Fatalf("the report has the requests %v", rows)
	}
	mustFail(t, cluster.SetRules(ctx, "faults: [{fault: error, verbb: get}]"), "verbb")
}

func TestStatesAndNodesAreControlled(t *testing.T) {
	ctx := t.Context()
	cluster := coraclekube.New(t, coraclekube.Options{Nodes: 2})
	core := kubernetes.NewForConfigOrDie(cluster.Config).CoreV1()
	must(t, cluster.Save(ctx))
	late := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "late"}}
	_, err := core.ConfigMaps("default").Create(ctx, late, metav1.CreateOptions{})
	must(t, err)
	must(t, cluster.Reset(ctx))
	_, err = core.ConfigMaps("default").Get(ctx, "late", metav1.GetOptions{})
	mustFail(t, err, "not found")

	must(t, errors.Join(cluster.AddNode(ctx, "extra"), cluster.StopNode(ctx, "extra"), cluster.StartNode(ctx, "extra")))
	if nodes, err := core.Nodes().List(ctx, metav1.ListOptions{}); err != nil || len(nodes.Items) != 3 {
		t.Fatalf("want three nodes, got %v and %v", nodes, err)
	}
	must(t, cluster.RemoveNode(ctx, "extra"))
	_, err = core.Nodes().Get(ctx, "extra", metav1.GetOptions{})
	mustFail(t, err, "not found")
}

func TestTheClockFollowsTheClusters(t *testing.T) {
	ctx := t.Context()
	cluster := coraclekube.New(t, coraclekube.Options{Level: "api", ClockStart: -48 * time.Hour})
	clock, err := cluster.Clock(ctx)
	must(t, err)
	start, err := cluster.Now(ctx)
	must(t, err)
	if time.Since(start) < 24*time.Hour || time.Since(clock.Now()) < 24*time.Hour {
		t.Fatalf("the cluster's time is %v, and the clock's %v", start, clock.Now())
	}
	queue := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[string]{Clock: clock})
	defer queue.ShutDown()
	queue.AddAfter("item", time.Hour)
	early, late, stopped := clock.NewTimer(time.Hour), clock.NewTimer(time.Hour), clock.NewTimer(time.Hour)
	late.Reset(3 * time.Hour)
	stopped.Stop()

	must(t, cluster.Advance(ctx, "2h"))
	if passed := clock.Since(start); passed < 2*time.Hour {
		t.Fatalf("the clock has moved by %v", passed)
	}
	<-early.C()
	queue.Get()
	if len(late.C()) != 0 {
		t.Fatal("a timer has fired an hour early")
	}
	// The kit learns of this jump as of one by another program.
	_, err = cluster.Command(ctx, "", "clock", "advance", "2h")
	must(t, err)
	<-late.C()
	if len(stopped.C()) != 0 {
		t.Fatal("a stopped timer has fired")
	}
}

func TestAFailedStartTellsWhy(t *testing.T) {
	_, err := coraclekube.Start(t.Context(), coraclekube.Options{Apply: []string{"no-such-manifest.yaml"}})
	mustFail(t, err, "no-such-manifest.yaml")
	_, err = coraclekube.Start(t.Context(), coraclekube.Options{Binary: "/no/coracle"})
	mustFail(t, err, "cannot run /no/coracle")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = coraclekube.Start(canceled, coraclekube.Options{})
	mustFail(t, err, "context canceled")
}

func TestTheProviderServesE2EFramework(t *testing.T) {
	provider, config, logs := e2e.NewProvider(coraclekube.Options{Level: "api"}), envconf.New(), t.TempDir()
	ctx, err := envfuncs.CreateCluster(provider, "mine")(t.Context(), config)
	must(t, err)
	must(t, config.Client().Resources().Get(ctx, "default", "", &corev1.Namespace{}))
	_, err = envfuncs.ExportClusterLogs("mine", logs)(ctx, config)
	must(t, err)
	must(t, os.Remove(filepath.Join(logs, "mine.log")))
	_, err = envfuncs.DestroyCluster("mine")(ctx, config)
	must(t, err)
	_, err = os.Stat(config.KubeconfigFile())
	mustFail(t, err, "no such file")

	_, err = provider.WithVersion("v1.3").Create(ctx)
	mustFail(t, err, "not v1.3")
}

func TestTheDefaultIsTheOnlyClusterOrNone(t *testing.T) {
	t.Setenv("KUBECONFIG", "own")
	t.Setenv("KUBERNETES_SERVICE_HOST", "192.0.2.1")
	expect := func(kubeconfig, host string) {
		t.Helper()
		if os.Getenv("KUBECONFIG") != kubeconfig || os.Getenv("KUBERNETES_SERVICE_HOST") != host {
			t.Fatalf("want %q and %q, got %q", kubeconfig, host, os.Getenv("KUBECONFIG"))
		}
	}
	first := coraclekube.New(t, coraclekube.Options{Level: "api"})
	expect(first.Kubeconfig, "")
	second := coraclekube.New(t, coraclekube.Options{Level: "api"})
	expect(os.DevNull, "")
	must(t, first.Stop())
	expect(second.Kubeconfig, "")
	must(t, second.Stop())
	expect("own", "192.0.2.1")
}
