// Sends the traffic of etcd's package `robustness` to an empty store until SIGTERM, and then has etcd's model and
// checks of watches judge what the clients saw. The caller injects the faults.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
)

var traffics = map[string]traffic.Traffic{
	"etcd":              traffic.EtcdPutDeleteLease,
	"etcd-delete":       traffic.EtcdDelete,
	"kubernetes":        traffic.Kubernetes,
	"kubernetes-delete": traffic.KubernetesCreateDelete,
}

func main() {
	names := strings.Join(slices.Sorted(maps.Keys(traffics)), ", ")
	endpoints := flag.String("endpoints", "", "the client URL of each member, with commas")
	name := flag.String("traffic", "etcd", "one of "+names)
	flag.Parse()
	log.SetFlags(0)
	chosen, ok := traffics[*name]
	if !ok || *endpoints == "" {
		log.Fatalf("name the members with -endpoints, and one of %s with -traffic", names)
	}
	logger, err := zap.NewDevelopment(zap.AddStacktrace(zap.FatalLevel))
	if err != nil {
		log.Fatal(err)
	}
	finish, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()

	recorded, err := record(logger, strings.Split(*endpoints, ","), chosen, finish.Done())
	if err != nil {
		log.Fatalf("failed: %v", err)
	}
	if err := judge(logger, recorded, chosen.ExpectUniqueRevision()); err != nil {
		log.Fatalf("failed: %v", err)
	}
	fmt.Println("passed:", recorded.summary())
}
