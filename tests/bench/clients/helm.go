package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// The default of Helm's --history-max.
	revisions = 10
	// Helm stores gzip's output in base64, which makes 100 kB of this.
	compressedBytes = 75_000
)

// The Secrets of Helm's storage driver.
type releases struct{ collection }

func newReleases(count int) releases {
	return releases{collection{
		kind: corev1.SchemeGroupVersion.WithKind("Secret"), resource: "secrets", namespace: "releases",
		count: count * revisions,
		empty: func() client.Object { return &corev1.Secret{} },
		verify: func(object client.Object) error {
			return expect("checksum", checksum(object.(*corev1.Secret).Data["release"]), object.GetLabels()["checksum"])
		},
	}}
}

func checksum(payload []byte) string {
	return fmt.Sprint(crc32.ChecksumIEEE(payload))
}

func revisionName(release string, revision int) string {
	return fmt.Sprintf("sh.helm.release.v1.%s.v%d", release, revision)
}

// build makes a new payload each time, because the status is part of what Helm compresses.
func (set releases) build(release string, revision int, status string) *corev1.Secret {
	payload := base64.StdEncoding.AppendEncode(nil, randomBytes(compressedBytes))
	labels := map[string]string{"owner": "helm", "name": release, "status": status, "version": strconv.Itoa(revision), "checksum": checksum(payload)}
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: set.namespace, Name: revisionName(release, revision), Labels: labels},
		Type:       "helm.sh/release.v1",
		Data:       map[string][]byte{"release": payload},
	}
}

func (set releases) create(ctx context.Context, c *connection, number int) error {
	revision := number%revisions + 1
	status := "superseded"
	if revision == revisions {
		status = "deployed"
	}
	return c.Create(ctx, set.build(objectName(number/revisions), revision, status))
}

// query lists Secrets by their labels, and returns the highest revision among them.
func (set releases) query(ctx context.Context, c *connection, selector string, want int) (latest int, err error) {
	list, err := c.typed.CoreV1().Secrets(set.namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return 0, err
	}
	for _, secret := range list.Items {
		revision, invalid := strconv.Atoi(secret.Labels["version"])
		latest = max(latest, revision)
		err = cmp.Or(err, invalid, set.verify(&secret))
	}
	return latest, cmp.Or(err, expect("Secrets with "+selector, len(list.Items), want))
}

func (set releases) list(ctx context.Context, c *connection, _ int) error {
	_, err := set.query(ctx, c, "owner=helm", set.count)
	return err
}

// upgrade reads a release's history, prunes the oldest revision, and records a new one.
func (set releases) upgrade(ctx context.Context, c *connection, number int) error {
	release := objectName(number % (set.count / revisions))
	history := "owner=helm,name=" + release
	latest, err := set.query(ctx, c, history, revisions)
	if err != nil {
		return err
	}
	// To prune, Helm reads the history again, and looks up the deployed revision.
	if _, err := set.query(ctx, c, history, revisions); err != nil {
		return err
	}
	deployed, err := set.query(ctx, c, history+",status=deployed", 1)
	if err := cmp.Or(err, expect("deployed revision", deployed, latest)); err != nil {
		return err
	}
	secrets := c.typed.CoreV1().Secrets(set.namespace)
	verified := func(secret *corev1.Secret, err error) error {
		if err != nil {
			return err
		}
		return set.verify(secret)
	}
	oldest := revisionName(release, latest-revisions+1)
	return cmp.Or(
		verified(secrets.Get(ctx, oldest, metav1.GetOptions{})),
		secrets.Delete(ctx, oldest, metav1.DeleteOptions{}),
		verified(secrets.Create(ctx, set.build(release, latest+1, "pending-upgrade"), metav1.CreateOptions{})),
		verified(secrets.Update(ctx, set.build(release, latest, "superseded"), metav1.UpdateOptions{})),
		verified(secrets.Update(ctx, set.build(release, latest+1, "deployed"), metav1.UpdateOptions{})),
	)
}
