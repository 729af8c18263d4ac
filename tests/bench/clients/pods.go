package main

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"net"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/apimachinery/pkg/watch"
	appsapply "k8s.io/client-go/applyconfigurations/apps/v1"
	coreapply "k8s.io/client-go/applyconfigurations/core/v1"
	metaapply "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/metadata"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	podsPerApp  = 10
	podsPerNode = 30
)

var (
	//go:embed pod.yaml
	podYAML     []byte
	podTemplate = parsePod[corev1.Pod]()
	podToApply  = parsePod[coreapply.PodTemplateSpecApplyConfiguration]()
)

func parsePod[T any]() *T {
	parsed := new(T)
	utilruntime.Must(yaml.UnmarshalStrict(podYAML, parsed))
	return parsed
}

type pods struct{ collection }

func newPods(namespace string, count int) pods {
	return pods{collection{
		kind: corev1.SchemeGroupVersion.WithKind("Pod"), resource: "pods", namespace: namespace,
		count: max(count, podsPerApp),
		empty: func() client.Object { return &corev1.Pod{} },
		verify: func(object client.Object) error {
			pod := object.(*corev1.Pod)
			return cmp.Or(
				expect("containers", len(pod.Spec.Containers), len(podTemplate.Spec.Containers)),
				expect("volumes with the token's", len(pod.Spec.Volumes), len(podTemplate.Spec.Volumes)+1),
				expect("QoS class", pod.Status.QOSClass, corev1.PodQOSBurstable),
			)
		},
	}}
}

func (set pods) build(number int) *corev1.Pod {
	pod := podTemplate.DeepCopy()
	pod.Namespace = set.namespace
	pod.Name = objectName(number)
	pod.Labels["app"] = objectName(number / podsPerApp)
	pod.Annotations["checksum/config"] = randomHex(64)
	return pod
}

func (set pods) createPending(ctx context.Context, c *connection, number int) error {
	return c.Create(ctx, set.build(number))
}

func (set pods) createRunning(ctx context.Context, c *connection, number int) error {
	pod := set.build(number)
	pod.Spec.NodeName = fmt.Sprintf("node-%d", number/podsPerNode)
	owner := &metav1.ObjectMeta{Name: pod.Labels["app"], UID: types.UID(randomHex(32))}
	pod.OwnerReferences = append(pod.OwnerReferences, *metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")))
	if err := c.Create(ctx, pod); err != nil {
		return err
	}
	return set.patchStatus(ctx, c, number)
}

// generate creates a pod with a generated name, as the ReplicaSet controller does.
func (set pods) generate(ctx context.Context, c *connection, number int) error {
	pod := set.build(number)
	pod.Name = ""
	pod.GenerateName = "generated-"
	created, err := c.typed.CoreV1().Pods(set.namespace).Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	return set.verify(created)
}

// patchStatus reports new containers with a strategic merge patch, as the kubelet does.
func (set pods) patchStatus(ctx context.Context, c *connection, number int) error {
	number %= set.count
	now := metav1.Now()
	address := fmt.Sprintf("10.244.%d.%d", number/250%250, number%250+2)
	status := corev1.PodStatus{Phase: corev1.PodRunning, StartTime: &now, PodIP: address, PodIPs: []corev1.PodIP{{IP: address}}}
	for _, kind := range []corev1.PodConditionType{"PodScheduled", "PodReadyToStartContainers", "Initialized", "ContainersReady", "Ready"} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: kind, Status: "True", LastTransitionTime: now})
	}
	for _, container := range podTemplate.Spec.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, corev1.ContainerStatus{
			Name: container.Name, Image: container.Image, Ready: true, Started: new(true),
			ImageID:     "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
			ContainerID: "containerd://" + randomHex(64),
			State:       corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}},
		})
	}
	pod, err := c.typed.CoreV1().Pods(set.namespace).Patch(ctx, objectName(number), types.StrategicMergePatchType,
		encode(fields{"status": status}), metav1.PatchOptions{FieldManager: "kubelet"}, "status")
	if err != nil {
		return err
	}
	return expect("containers", string(encode(pod.Status.ContainerStatuses)), string(encode(status.ContainerStatuses)))
}

func (set pods) listApp(ctx context.Context, c *connection, number int) error {
	app := objectName(number % (set.count / podsPerApp))
	list, err := c.typed.CoreV1().Pods(set.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + app})
	if err != nil {
		return err
	}
	for _, pod := range list.Items {
		err = cmp.Or(err, expect("app", pod.Labels["app"], app))
	}
	return cmp.Or(err, expect("pods", len(list.Items), podsPerApp))
}

// applyDeployment changes the pod template of one of a few Deployments.
func (set pods) applyDeployment(ctx context.Context, c *connection, number int) error {
	stamp := randomHex(16)
	template := coreapply.PodTemplateSpec().WithSpec(podToApply.Spec).WithLabels(podTemplate.Labels).
		WithAnnotations(map[string]string{stampLabel: stamp})
	spec := appsapply.DeploymentSpec().WithReplicas(podsPerApp).WithTemplate(template).
		WithSelector(metaapply.LabelSelector().WithMatchLabels(podTemplate.Labels))
	deployment := appsapply.Deployment(objectName(number%(2*workers)), set.namespace).WithSpec(spec)
	applied, err := c.typed.AppsV1().Deployments(set.namespace).Apply(ctx, deployment, metav1.ApplyOptions{FieldManager: "operator"})
	if err != nil {
		return err
	}
	return expect("annotation", applied.Spec.Template.Annotations[stampLabel], stamp)
}

// fromNow returns the options of a watch without initial events.
func (set pods) fromNow(ctx context.Context, c *connection) (metav1.ListOptions, error) {
	list, err := c.typed.CoreV1().Pods(set.namespace).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return metav1.ListOptions{}, err
	}
	return metav1.ListOptions{ResourceVersion: list.ResourceVersion, AllowWatchBookmarks: true}, nil
}

type watchOpener func(context.Context, *connection, metav1.ListOptions) (watch.Interface, error)

func (set pods) watchWhole(ctx context.Context, c *connection, options metav1.ListOptions) (watch.Interface, error) {
	return c.typed.CoreV1().Pods(set.namespace).Watch(ctx, options)
}

func (set pods) watchMetadata(ctx context.Context, c *connection, options metav1.ListOptions) (watch.Interface, error) {
	partial, err := metadata.NewForConfigAndClient(c.config, c.http)
	if err != nil {
		return nil, err
	}
	return partial.Resource(corev1.SchemeGroupVersion.WithResource("pods")).Namespace(set.namespace).Watch(ctx, options)
}

// patchUnderWatchers ends when each watcher, on a connection of its own, has seen each patch.
func (set pods) patchUnderWatchers(watchers int, open watchOpener) starter {
	return func(ctx context.Context, c *connection, count int) (turn, error) {
		options, err := set.fromNow(ctx, c)
		if err != nil {
			return nil, err
		}
		var receivers errgroup.Group
		for range watchers {
			own, err := c.server.connect(dialUntil(ctx))
			if err != nil {
				return nil, err
			}
			stream, err := open(ctx, own, options)
			if err != nil {
				return nil, err
			}
			context.AfterFunc(ctx, stream.Stop)
			receivers.Go(func() error { return receive(stream, count) })
		}
		return func(*totals) error {
			if err := parallel(ctx, c, workers, count, set.patchStatus); err != nil {
				return err
			}
			return receivers.Wait()
		}, nil
	}
}

// dialUntil opens sockets that close with the round, so that they cost the later workloads nothing.
func dialUntil(round context.Context) dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			context.AfterFunc(round, func() { socket.Close() })
		}
		return socket, err
	}
}

// receive waits for count modifications, none of them twice.
func receive(stream watch.Interface, count int) error {
	seen := map[string]bool{}
	for event := range stream.ResultChan() {
		if event.Type == watch.Bookmark {
			continue
		}
		if event.Type != watch.Modified {
			return fmt.Errorf("a watcher got %s: %v", event.Type, event.Object)
		}
		version := event.Object.(client.Object).GetResourceVersion()
		if seen[version] {
			return fmt.Errorf("a watcher got version %s twice", version)
		}
		if seen[version] = true; len(seen) == count {
			return nil
		}
	}
	return fmt.Errorf("a watch has ended after %d of %d events", len(seen), count)
}
