// Package e2e makes a test cluster a provider of sigs.k8s.io/e2e-framework.
package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	coraclekube "coracle-kube"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/e2e-framework/klient"
	"sigs.k8s.io/e2e-framework/support"
)

var errNotCreated = errors.New("the cluster is not created yet")

// Provider is the first argument of envfuncs.CreateCluster, for one cluster.
type Provider struct {
	// Cluster has the controls. It is nil until Create has succeeded.
	Cluster *coraclekube.Cluster

	options coraclekube.Options
	name    string
	version string
	context string
}

var _ support.E2EClusterProviderWithImageLoader = (*Provider)(nil)

// NewProvider returns a provider that starts its cluster with these options.
func NewProvider(options coraclekube.Options) *Provider {
	return &Provider{options: options, name: "coracle"}
}

// SetDefaults does nothing.
func (p *Provider) SetDefaults() support.E2EClusterProvider { return p }

// WithName names the file of ExportLogs.
func (p *Provider) WithName(name string) support.E2EClusterProvider {
	p.name = name
	return p
}

// WithVersion chooses the version of Kubernetes, such as "v1.34".
func (p *Provider) WithVersion(version string) support.E2EClusterProvider {
	p.version = version
	return p
}

// WithPath names the program.
func (p *Provider) WithPath(path string) support.E2EClusterProvider {
	p.options.Binary = path
	return p
}

// WithOpts calls each function with this provider.
func (p *Provider) WithOpts(opts ...support.ClusterOpts) support.E2EClusterProvider {
	for _, opt := range opts {
		opt(p)
	}
	return p
}

// Create starts the cluster with further flags of `coracle test-cluster`, and returns its kubeconfig.
func (p *Provider) Create(ctx context.Context, flags ...string) (string, error) {
	if p.Cluster != nil {
		return "", errors.New("this provider has a cluster already; call NewProvider for each cluster")
	}
	options := p.options
	options.Flags = slices.Concat(options.Flags, flags)
	if p.version != "" {
		options.Flags = append(options.Flags, "--kubernetes-version="+p.version)
	}
	cluster, err := coraclekube.Start(ctx, options)
	if err != nil {
		return "", err
	}
	file, err := clientcmd.LoadFromFile(cluster.Kubeconfig)
	if err != nil {
		return "", errors.Join(err, cluster.Stop())
	}
	p.Cluster, p.context = cluster, file.CurrentContext
	return cluster.Kubeconfig, nil
}

// CreateWithConfig refuses a file, since a test cluster is described by options alone.
func (p *Provider) CreateWithConfig(ctx context.Context, file string) (string, error) {
	if file != "" {
		return "", fmt.Errorf("a test cluster takes no file such as %s; give Options to NewProvider", file)
	}
	return p.Create(ctx)
}

// WaitForControlPlane does nothing, since Create returns a cluster that is ready.
func (p *Provider) WaitForControlPlane(context.Context, klient.Client) error { return nil }

// GetKubeconfig returns the administrator's file.
func (p *Provider) GetKubeconfig() string {
	if p.Cluster == nil {
		return ""
	}
	return p.Cluster.Kubeconfig
}

// GenerateKubeconfig returns the administrator's file, which serves every purpose on this machine.
func (p *Provider) GenerateKubeconfig(...string) (string, error) {
	if p.Cluster == nil {
		return "", errNotCreated
	}
	return p.Cluster.Kubeconfig, nil
}

// GetKubectlContext returns the context in the administrator's file.
func (p *Provider) GetKubectlContext() string { return p.context }

// KubernetesRestConfig returns the administrator's configuration.
func (p *Provider) KubernetesRestConfig() *rest.Config {
	if p.Cluster == nil {
		return nil
	}
	return p.Cluster.Config
}

// LoadImage does nothing, since hollow pods need no image.
func (p *Provider) LoadImage(context.Context, string, ...string) error { return nil }

// LoadImageArchive does nothing, since hollow pods need no image.
func (p *Provider) LoadImageArchive(context.Context, string, ...string) error { return nil }

// ExportLogs writes the cluster's log to NAME.log in a directory.
func (p *Provider) ExportLogs(_ context.Context, directory string) error {
	if p.Cluster == nil {
		return errNotCreated
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, p.name+".log"), []byte(p.Cluster.Log()), 0o644)
}

// Destroy ends the cluster, if there is one.
func (p *Provider) Destroy(context.Context) error {
	cluster := p.Cluster
	if cluster == nil {
		return nil
	}
	p.Cluster = nil
	return cluster.Stop()
}
