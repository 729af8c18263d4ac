package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// The page size of kubectl and of informers.
	pageSize      = 500
	kubectlAccept = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json"
)

// A startMode is the way in which an informer gets its initial objects.
type startMode string

const (
	// A watch with initial events, which is client-go's default.
	streamed startMode = "streamed"
	// A list at resourceVersion 0, as with WatchListClient off. A server may ignore its limit.
	listed startMode = "listed"
	// A consistent list in pages, as such an informer makes after its version has expired.
	paged startMode = "paged"
)

// A source holds an informer to its mode, and counts its lists.
type source struct {
	*toolscache.ListWatch
	mode startMode
}

func (s source) IsWatchListSemanticsUnSupported() bool { return s.mode != streamed }

func newSource(original toolscache.ListerWatcher, mode startMode, lists *atomic.Int64) source {
	inner := toolscache.ToListerWatcherWithContext(original)
	list := func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		lists.Add(1)
		if mode == paged {
			options.ResourceVersion = ""
		}
		return inner.ListWithContext(ctx, options)
	}
	return source{&toolscache.ListWatch{ListWithContextFunc: list, WatchFuncWithContext: inner.WatchWithContext}, mode}
}

// sync starts a cache of controller-runtime, and returns its objects and the number of its lists.
func (set collection) sync(ctx context.Context, c *connection, mode startMode) ([]any, int, error) {
	var running errgroup.Group
	defer running.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var lists atomic.Int64
	var informer toolscache.SharedIndexInformer
	objects, err := cache.New(c.config, cache.Options{
		HTTPClient:               c.http,
		Mapper:                   c.RESTMapper(),
		DefaultNamespaces:        map[string]cache.Config{set.namespace: {}},
		DefaultWatchErrorHandler: func(_ context.Context, _ *toolscache.Reflector, err error) { stop(err) },
		NewInformer: func(original toolscache.ListerWatcher, example runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
			informer = toolscache.NewSharedIndexInformer(newSource(original, mode, &lists), example, resync, indexers)
			return informer
		},
	})
	if err != nil {
		return nil, 0, err
	}
	if _, err := objects.GetInformer(ctx, set.empty()); err != nil {
		return nil, 0, err
	}
	running.Go(func() error {
		stop(objects.Start(ctx))
		return nil
	})
	// WaitForCacheSync looks only every 100 ms.
	select {
	case <-informer.HasSyncedChecker().Done():
		return informer.GetStore().List(), int(lists.Load()), nil
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
}

func (set collection) startInformer(mode startMode) operation {
	return func(ctx context.Context, c *connection, _ int) error {
		objects, lists, err := set.sync(ctx, c, mode)
		if err != nil {
			return err
		}
		if mode == streamed && lists > 0 {
			return errors.New("the informer fell back from a stream to a list")
		}
		if mode == paged && lists*pageSize < set.count {
			return fmt.Errorf("%d objects came in only %d pages", set.count, lists)
		}
		for _, object := range objects {
			err = cmp.Or(err, set.verify(object.(client.Object)))
		}
		return cmp.Or(err, expect("objects in the informer", len(objects), set.count))
	}
}

// firstReader rewrites all objects before the turn, so that no form which a server has kept for a reader is valid.
func (set collection) firstReader(mode startMode) starter {
	return func(ctx context.Context, c *connection, _ int) (turn, error) {
		// Only metadata comes back from these writes, so they do not convert the objects for the reader either.
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(set.kind)
		if err := c.List(ctx, list, client.InNamespace(set.namespace)); err != nil {
			return nil, err
		}
		stamp := randomHex(16)
		err := parallel(ctx, c, workers, len(list.Items), func(ctx context.Context, c *connection, number int) error {
			list.Items[number].SetGroupVersionKind(set.kind)
			return setLabel(ctx, c, &list.Items[number], stampLabel, stamp)
		})
		fresh := set
		fresh.verify = func(object client.Object) error {
			return cmp.Or(set.verify(object), expect("stamp", object.GetLabels()[stampLabel], stamp))
		}
		return func(*totals) error { return fresh.startInformer(mode)(ctx, c, 0) }, err
	}
}

// table sends the requests of `kubectl get`, which are the same with `-o wide`.
func (set collection) table(ctx context.Context, c *connection, _ int) error {
	root := "/apis"
	if set.kind.Group == "" {
		root = "/api"
	}
	rows := 0
	for next := ""; ; {
		request := c.typed.CoreV1().RESTClient().Get().AbsPath(rest.DefaultVersionedAPIPath(root, set.kind.GroupVersion())).
			Namespace(set.namespace).Resource(set.resource).SetHeader("Accept", kubectlAccept).Param("limit", strconv.Itoa(pageSize))
		if next != "" {
			request.Param("continue", next)
		}
		body, err := request.DoRaw(ctx)
		if err != nil {
			return err
		}
		var page metav1.Table
		if err := json.Unmarshal(body, &page); err != nil {
			return err
		}
		for _, row := range page.Rows {
			if len(row.Cells) < 2 || len(row.Cells) != len(page.ColumnDefinitions) || row.Cells[0] != objectName(rows) || row.Object.Raw == nil {
				return fmt.Errorf("row %d of the table is wrong: %v", rows, row.Cells)
			}
			rows++
		}
		if next = page.Continue; next == "" {
			return expect("rows", rows, set.count)
		}
	}
}

func (set collection) get(ctx context.Context, c *connection, number int) error {
	key := client.ObjectKeyFromObject(set.object(number))
	object := set.empty()
	if err := c.Get(ctx, key, object); err != nil {
		return err
	}
	return cmp.Or(expect("name", object.GetName(), key.Name), set.verify(object))
}
