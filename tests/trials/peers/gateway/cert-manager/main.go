// cert-manager's controllers for Gateways, with the CA and ACME issuers. Its own main package is not published as a module.
package main

import (
	"context"
	"flag"
	"log"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	"k8s.io/apimachinery/pkg/api/resource"

	// Each of these registers a controller or an issuer.
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmechallenges"
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmeorders"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificate-shim/gateways"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/acme"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/ca"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/acme"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func options() controller.ContextOptions {
	var options controller.ContextOptions
	flag.StringVar(&options.Kubeconfig, "kubeconfig", "", "the cluster")
	flag.StringVar(&options.HTTP01SolverImage, "solver-image", "", "an image whose entry point is acmesolver")
	flag.Parse()
	options.EnableGatewayAPI = true
	options.KubernetesAPIQPS, options.KubernetesAPIBurst = 50, 100
	options.MaxConcurrentChallenges = 10
	options.DefaultIssuerKind, options.DefaultIssuerGroup = "Issuer", "cert-manager.io"
	options.CertificateRequestMinimumBackoffDuration = time.Hour
	options.CertificateRequestMaximumBackoffDuration = time.Hour
	options.ACMEHTTP01SolverRunAsNonRoot = true
	options.HTTP01SolverResourceLimitsCPU = resource.MustParse("1")
	options.HTTP01SolverResourceLimitsMemory = resource.MustParse("64Mi")
	options.DNS01CheckRetryPeriod = time.Second // Also the pause between checks of HTTP-01.
	return options
}

func main() {
	forever := context.Background()
	factory := must(controller.NewContextFactory(forever, options()))
	for name, construct := range controller.Known() {
		loop := must(construct(factory))
		go func() { log.Fatalf("%s has ended: %v", name, loop.Run(2, forever)) }()
	}
	// Only now, since a factory starts the informers that were asked for until then.
	shared := must(factory.Build())
	shared.KubeSharedInformerFactory.Start(forever.Done())
	shared.SharedInformerFactory.Start(forever.Done())
	shared.HTTP01ResourceMetadataInformersFactory.Start(forever.Done())
	shared.GWShared.Start(forever.Done())
	select {}
}
