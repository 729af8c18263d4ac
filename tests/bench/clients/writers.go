package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The shared object always has this many labels, so that its size does not depend on the number of writers.
const maxWriters = 100

// writersOfOneObject lets each writer patch its own label of one ConfigMap, and checks that no last write is lost.
func writersOfOneObject(namespace string, writers int) starter {
	return func(ctx context.Context, c *connection, count int) (turn, error) {
		writers := writers * c.server.Size
		name := metav1.ObjectMeta{Namespace: namespace, Name: "shared-" + randomHex(16)}
		label := func(writer int) string { return fmt.Sprintf("writer-%d", writer) }
		last := make([]string, maxWriters)
		labels := func() map[string]string {
			all := map[string]string{}
			for writer, value := range last {
				all[label(writer)] = value
			}
			return all
		}
		write := func(ctx context.Context, c *connection, writer int) (err error) {
			for number := writer; number < count && err == nil; number += writers {
				last[writer] = randomHex(8)
				err = setLabel(ctx, c, &corev1.ConfigMap{ObjectMeta: name}, label(writer), last[writer])
			}
			return err
		}
		shared := &corev1.ConfigMap{ObjectMeta: name}
		shared.Labels = labels()
		return func(*totals) error {
			if err := parallel(ctx, c, writers, writers, write); err != nil {
				return err
			}
			err := c.Get(ctx, client.ObjectKeyFromObject(shared), shared)
			return cmp.Or(err, expect("has each writer's last value", maps.Equal(shared.Labels, labels()), true))
		}, c.Create(ctx, shared)
	}
}
