package main

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	routeGroup    = "example.test"
	rulesPerRoute = 10
)

//go:embed definition.yaml
var definitionYAML string

func definition(group string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	utilruntime.Must(yaml.Unmarshal([]byte(strings.ReplaceAll(definitionYAML, "GROUP", group)), &object.Object))
	return object
}

// define creates a definition, and waits until its resource is served.
func define(ctx context.Context, c *connection, group string) error {
	if err := c.Create(ctx, definition(group)); err != nil {
		return err
	}
	return poll(ctx, func(ctx context.Context) (bool, error) {
		err := c.typed.CoreV1().RESTClient().Get().AbsPath("/apis", group, "v1/routes").Do(ctx).Error()
		return err == nil, client.IgnoreNotFound(err)
	})
}

// Custom objects in one of their versions.
type routes struct{ collection }

func newRoutes(version string, count int) routes {
	kind := schema.GroupVersionKind{Group: routeGroup, Version: version, Kind: "Route"}
	return routes{collection{
		kind: kind, resource: "routes", namespace: "routes", count: count,
		empty: func() client.Object {
			object := &unstructured.Unstructured{}
			object.SetGroupVersionKind(kind)
			return object
		},
		verify: func(object client.Object) error {
			rules, _ := field(object, "spec", "rules").([]any)
			return cmp.Or(expect("kind", object.GetObjectKind().GroupVersionKind(), kind), expect("rules", len(rules), rulesPerRoute))
		},
	}}
}

// field returns nil if the custom object has no such field.
func field(object client.Object, path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(object.(*unstructured.Unstructured).Object, path...)
	return value
}

func (set routes) load(ctx context.Context, c *connection) error {
	if err := define(ctx, c, routeGroup); err != nil {
		return err
	}
	err := poll(ctx, func(context.Context) (bool, error) {
		_, err := c.RESTMapper().RESTMapping(set.kind.GroupKind(), set.kind.Version)
		if meta.IsNoMatchError(err) {
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return err
	}
	return set.fixture(set.apply).load(ctx, c)
}

func (set routes) apply(ctx context.Context, c *connection, number int) error {
	var rules []any
	for rule := range rulesPerRoute {
		rules = append(rules, fields{
			"name":    fmt.Sprintf("rule-%d", rule),
			"path":    fmt.Sprintf("/api/v1/shop/%d", rule),
			"headers": fields{"x-tenant": "shop", "x-forwarded-proto": "https"},
			"backend": fields{"service": objectName(rule), "port": int64(8080)},
		})
	}
	set.count *= c.server.Size
	host := randomHex(16) + ".example.test"
	route := set.object(number).(*unstructured.Unstructured)
	route.SetLabels(podTemplate.Labels)
	route.Object["spec"] = fields{"host": host, "rules": rules}
	if err := c.Apply(ctx, client.ApplyConfigurationFromUnstructured(route), client.FieldOwner("operator")); err != nil {
		return err
	}
	return cmp.Or(set.verify(route), expect("is stored", route.GetUID() != "", true), expect[any]("host", field(route, "spec", "host"), host))
}

func (set routes) patchStatus(ctx context.Context, c *connection, number int) error {
	message := "configuration " + randomHex(16) + " is active"
	patch := encode(fields{"status": fields{"phase": "Ready", "message": message}})
	route := set.object(number)
	if err := c.Status().Patch(ctx, route, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return err
	}
	return cmp.Or(set.verify(route), expect[any]("message", field(route, "status", "message"), message))
}
