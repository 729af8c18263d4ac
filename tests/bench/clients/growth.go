package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The label of objects that a round adds and the next one removes, so that N stays what it is.
const temporaryLabel = "example.test/temporary"

// growthWorkloads send the same requests to a cluster of size N and to one of size 10 N.
func growthWorkloads(s scale) []workload {
	var all []workload
	add := func(name, label string, n int, needs *fixture, count int, start starter) {
		all = append(all, workload{name: name, label: fmt.Sprintf("%s (N = %d)", label, n), needs: needs, count: count, start: start})
	}
	many := newPods("many", s.times(1000))
	manyPods := many.fixture(many.createPending)
	add("page", "list a page of 10 among N pods", many.count, manyPods, 300, many.pages)
	add("selector", "list 10 of N pods by label", many.count, manyPods, 300, repeat(1, many.listApp))
	watchers := s.times(100)
	add("watchers", "patch a pod beside N watchers of other labels", watchers, manyPods, 200, many.patchBesideWatchers(watchers))
	add("writers", "patch one ConfigMap, N clients", maxWriters/10, manyPods, 400, writersOfOneObject(many.namespace, maxWriters/10))

	limited := newPods("limited", s.times(200))
	add("quota", "create a pod under a quota beside N pods", limited.count, &fixture{limited.loadWithQuota}, 5, limited.createUnderQuota)

	custom := newRoutes("v1", s.times(300))
	add("loading", "longest write and list while N custom objects load", custom.count, &fixture{custom.load}, 2, custom.listWhileLoading)

	groups := s.times(20)
	definitions := &fixture{func(ctx context.Context, c *connection) error {
		return parallel(ctx, c, workers, groups*c.server.Size, func(ctx context.Context, c *connection, number int) error {
			return define(ctx, c, objectName(number)+"."+routeGroup)
		})
	}}
	add("namespace", "delete a namespace beside N CRDs", groups, definitions, 10, deleteNamespaces)
	add("definition", "create a CRD beside N others", groups, definitions, 4, addDefinitions)
	return all
}

// pages walks the first N pods, which are the same in both clusters.
func (set pods) pages(ctx context.Context, c *connection, count int) (turn, error) {
	options := metav1.ListOptions{Limit: podsPerApp}
	return repeat(1, func(ctx context.Context, c *connection, number int) error {
		first := number % (set.count / podsPerApp) * podsPerApp
		if first == 0 {
			options.Continue = ""
		}
		page, err := c.typed.CoreV1().Pods(set.namespace).List(ctx, options)
		if err != nil {
			return err
		}
		options.Continue = page.Continue
		for i, pod := range page.Items {
			err = cmp.Or(err, expect("name", pod.Name, objectName(first+i)))
		}
		return cmp.Or(err, expect("pods", len(page.Items), podsPerApp))
	})(ctx, c, count)
}

func (set pods) patchBesideWatchers(watchers int) starter {
	return func(ctx context.Context, c *connection, count int) (turn, error) {
		options, err := set.fromNow(ctx, c)
		if err != nil {
			return nil, err
		}
		options.AllowWatchBookmarks = false
		own, err := c.server.connect(dialUntil(ctx))
		if err != nil {
			return nil, err
		}
		streams := make([]watch.Interface, watchers*c.server.Size)
		for i := range streams {
			options.LabelSelector = fmt.Sprintf("app=other-%d", i)
			if streams[i], err = set.watchWhole(ctx, own, options); err != nil {
				return nil, err
			}
			context.AfterFunc(ctx, streams[i].Stop)
		}
		return func(*totals) error {
			err := parallel(ctx, c, 1, count, func(ctx context.Context, c *connection, number int) error {
				return setLabel(ctx, c, set.object(number), stampLabel, randomHex(16))
			})
			for _, stream := range streams {
				select {
				case event := <-stream.ResultChan():
					return fmt.Errorf("a watch of other labels has ended or got an event: %v", event)
				default:
				}
			}
			return err
		}, nil
	}
}

func (set pods) loadWithQuota(ctx context.Context, c *connection) error {
	if err := set.fixture(set.createPending).load(ctx, c); err != nil {
		return err
	}
	plenty := resource.MustParse("1M")
	return c.Create(ctx, &corev1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Namespace: set.namespace, Name: "quota"},
		Spec:       corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{"pods": plenty, "requests.cpu": plenty}},
	})
}

func (set pods) createUnderQuota(ctx context.Context, c *connection, count int) (turn, error) {
	stored := set.count * c.server.Size
	awaitUsage := func(want int) error {
		return poll(ctx, func(ctx context.Context) (bool, error) {
			quota, err := c.typed.CoreV1().ResourceQuotas(set.namespace).Get(ctx, "quota", metav1.GetOptions{})
			return err == nil && quota.Status.Used.Pods().Value() == int64(want), err
		})
	}
	if err := c.DeleteAllOf(ctx, set.empty(), client.InNamespace(set.namespace), client.HasLabels{temporaryLabel}); err != nil {
		return nil, err
	}
	return func(*totals) error {
		for number := range count {
			pod := set.build(stored + number)
			pod.Labels[temporaryLabel] = "true"
			if err := c.Create(ctx, pod); err != nil {
				return err
			}
			// In a burst, one recount would serve many pods.
			if _, err := c.server.settle(ctx); err != nil {
				return err
			}
		}
		return awaitUsage(stored + count)
	}, awaitUsage(stored)
}

// changeDefault gives the definition a new default, and waits until a list shows it.
func (set routes) changeDefault(ctx context.Context, c *connection) error {
	class := randomHex(16)
	patch := encode([]fields{{
		"op":    "add",
		"path":  "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/class",
		"value": fields{"type": "string", "default": class},
	}})
	if err := c.Patch(ctx, definition(routeGroup), client.RawPatch(types.JSONPatchType, patch)); err != nil {
		return err
	}
	return poll(ctx, func(ctx context.Context) (bool, error) {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(set.kind)
		if err := c.List(ctx, list, client.InNamespace(set.namespace), client.Limit(1)); err != nil {
			return false, err
		}
		if err := expect("objects in a page while the definition changes", len(list.Items), 1); err != nil {
			return false, err
		}
		return field(&list.Items[0], "spec", "class") == class, nil
	})
}

// listWhileLoading records the longest wait of a client of ConfigMaps during each change of the definition.
func (set routes) listWhileLoading(ctx context.Context, c *connection, count int) (turn, error) {
	probe := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: set.namespace, Name: "probe"}}
	// The write makes the list wait for the server's cache.
	writeAndList := func() error {
		stamp := randomHex(16)
		if err := setLabel(ctx, c, probe, stampLabel, stamp); err != nil {
			return err
		}
		var list corev1.ConfigMapList
		err := c.List(ctx, &list, client.InNamespace(set.namespace), client.MatchingLabels{stampLabel: stamp})
		return cmp.Or(err, expect("ConfigMaps", len(list.Items), 1))
	}
	return func(sum *totals) error {
		for range count {
			loaded := make(chan error, 1)
			go func() { loaded <- set.changeDefault(ctx, c) }()
			var longest time.Duration
			err := poll(ctx, func(context.Context) (bool, error) {
				began := time.Now()
				err := writeAndList()
				longest = max(longest, time.Since(began))
				return len(loaded) > 0, err
			})
			if err := cmp.Or(err, <-loaded); err != nil {
				return err
			}
			sum.Stalled += longest.Seconds()
		}
		return nil
	}, client.IgnoreAlreadyExists(c.Create(ctx, probe))
}

// deleteNamespaces deletes namespaces of ten pods. It watches for their end, since polls would add to the cost.
func deleteNamespaces(ctx context.Context, c *connection, count int) (turn, error) {
	sets := make([]pods, count)
	for i := range sets {
		sets[i] = newPods("doomed-"+randomHex(16), podsPerApp)
		if err := createNamespace(ctx, c, sets[i].namespace); err != nil {
			return nil, err
		}
		if err := parallel(ctx, c, workers, podsPerApp, sets[i].createPending); err != nil {
			return nil, err
		}
	}
	// All at once, because the controller waits some seconds before it begins with a namespace.
	return repeat(count, func(ctx context.Context, c *connection, number int) error {
		name := sets[number].namespace
		stream, err := c.typed.CoreV1().Namespaces().Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: name}))
		if err != nil {
			return err
		}
		defer stream.Stop()
		<-stream.ResultChan() // The initial event shows that the watch began before the deletion.
		if err := c.typed.CoreV1().Namespaces().Delete(ctx, name, metav1.DeleteOptions{}); err != nil {
			return err
		}
		for event := range stream.ResultChan() {
			if event.Type == watch.Deleted {
				var left corev1.PodList
				err := c.List(ctx, &left, client.InNamespace(name))
				return cmp.Or(err, expect("pods left", len(left.Items), 0))
			}
		}
		return fmt.Errorf("the watch has ended before the namespace %s", name)
	})(ctx, c, count)
}

// addDefinitions first removes those of the round before.
func addDefinitions(ctx context.Context, c *connection, count int) (turn, error) {
	group := func(number int) string { return fmt.Sprintf("added-%d.%s", number, routeGroup) }
	for number := range count {
		err := poll(ctx, func(ctx context.Context) (bool, error) {
			err := c.Delete(ctx, definition(group(number)))
			return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
		})
		if err != nil {
			return nil, err
		}
	}
	return repeat(1, func(ctx context.Context, c *connection, number int) error {
		return define(ctx, c, group(number))
	})(ctx, c, count)
}
