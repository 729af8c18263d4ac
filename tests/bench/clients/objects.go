package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The label whose value tells one write from another.
const stampLabel = "example.test/stamp"

type fields = map[string]any

// A collection describes the objects of one kind in a namespace, so that a reader can verify what it gets.
type collection struct {
	kind                schema.GroupVersionKind
	resource, namespace string
	count               int
	// Returns an empty object of the Go type that a client uses.
	empty func() client.Object
	// Checks a field beyond the name.
	verify func(client.Object) error
}

// metadata is the same collection for a reader of PartialObjectMetadata.
func (set collection) metadata() collection {
	set.empty = func() client.Object {
		object := &metav1.PartialObjectMetadata{}
		object.SetGroupVersionKind(set.kind)
		return object
	}
	set.verify = func(object client.Object) error {
		return expect("has labels and managedFields", len(object.GetLabels()) > 0 && len(object.GetManagedFields()) > 0, true)
	}
	return set
}

// object returns an empty object with the name of a member. Numbers wrap around.
func (set collection) object(number int) client.Object {
	object := set.empty()
	object.SetNamespace(set.namespace)
	object.SetName(objectName(number % set.count))
	return object
}

func objectName(number int) string {
	return fmt.Sprintf("shop-%06d", number)
}

func randomBytes(size int) []byte {
	bytes := make([]byte, size)
	rand.Read(bytes)
	return bytes
}

func randomHex(digits int) string {
	return hex.EncodeToString(randomBytes(digits / 2))
}

// encode takes only this program's literals, which always have a JSON form.
func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

func setLabel(ctx context.Context, c *connection, object client.Object, key, value string) error {
	patch := encode(fields{"metadata": fields{"labels": fields{key: value}}})
	if err := c.Patch(ctx, object, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return err
	}
	return expect("label "+key, object.GetLabels()[key], value)
}

// createNamespace also creates the account that pods need, since a server may have no controllers.
func createNamespace(ctx context.Context, c *connection, name string) error {
	if err := c.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}); err != nil {
		return err
	}
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: name, Name: "default"}}
	return client.IgnoreAlreadyExists(c.Create(ctx, account))
}

// fixture creates the collection's namespace and its members.
func (set collection) fixture(create operation) *fixture {
	return &fixture{func(ctx context.Context, c *connection) error {
		if err := createNamespace(ctx, c, set.namespace); err != nil {
			return err
		}
		return parallel(ctx, c, workers, set.count*c.server.Size, create)
	}}
}
