package operator

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
)

type transport func(*http.Request) (*http.Response, error)

func (send transport) RoundTrip(request *http.Request) (*http.Response, error) { return send(request) }

// onlyWatchLists fails the test at any other request, since informers fall back to LIST in silence.
func onlyWatchLists(t *testing.T, encoding string) *rest.Config {
	config := ctrl.GetConfigOrDie()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transport(func(request *http.Request) (*http.Response, error) {
			// A client on the server's own machine would get no compression.
			request = request.Clone(request.Context())
			request.Header.Set("X-Forwarded-For", "192.0.2.1")
			response, err := next.RoundTrip(request)
			if err == nil && !(request.URL.Query().Has("sendInitialEvents") && response.Uncompressed &&
				strings.Contains(response.Header.Get("Content-Type"), encoding)) {
				t.Errorf("no compressed WatchList in %s: %s %v", encoding, request.URL, response.Header)
			}
			return response, err
		})
	})
	return config
}

func TestInformers(t *testing.T) {
	const namespace, listed = "kube-public", 200
	ctx, resource := t.Context(), corev1.SchemeGroupVersion.WithResource("secrets")
	secrets := kubernetes.NewForConfigOrDie(ctrl.GetConfigOrDie()).CoreV1().Secrets(namespace)
	create := func(size int) {
		_, err := secrets.Create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(size)}, Data: map[string][]byte{"a": make([]byte, size)},
		}, metav1.CreateOptions{})
		must(t, err)
	}
	for size := range listed {
		create(size)
	}
	protobuf, json := onlyWatchLists(t, "protobuf"), onlyWatchLists(t, "json")
	informers := []cache.SharedIndexInformer{
		coreinformers.NewSecretInformer(kubernetes.NewForConfigOrDie(protobuf), namespace, 0, nil),
		metadatainformer.NewFilteredMetadataInformer(metadata.NewForConfigOrDie(protobuf), resource, namespace, 0, nil, nil).Informer(),
		dynamicinformer.NewFilteredDynamicInformer(dynamic.NewForConfigOrDie(json), resource, namespace, 0, nil, nil).Informer(),
	}
	allHave := func(count int) {
		t.Helper()
		for _, informer := range informers {
			eventually(t, func() bool { return len(informer.GetStore().ListKeys()) == count })
		}
	}
	for _, informer := range informers {
		go informer.RunWithContext(ctx)
	}
	allHave(listed)
	for earlier, size := range []int{1000, 500_000, 1001} {
		create(size)
		allHave(listed + earlier + 1)
	}
	must(t, secrets.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	allHave(0)
}
