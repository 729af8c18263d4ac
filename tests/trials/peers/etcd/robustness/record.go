package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/random"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

// history is all that the clients saw.
type history struct {
	reports []report.ClientReport
	// The report, among the others, of a client that has seen the events of every revision.
	witness report.ClientReport
}

func (h history) summary() string {
	var requests, failed, events int
	for _, client := range h.reports {
		requests += len(client.KeyValue)
		events += client.WatchEventCount()
		for _, operation := range client.KeyValue {
			if operation.Output.(model.MaybeEtcdResponse).Error != "" {
				failed++
			}
		}
	}
	return fmt.Sprintf("%d requests, %d of them without a result, and %d events", requests, failed, events)
}

// record runs the traffic until finish is closed, and then waits until all members have the same state.
func record(logger *zap.Logger, endpoints []string, chosen traffic.Traffic, finish <-chan struct{}) (history, error) {
	ctx := context.Background()
	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	if err := traffic.CheckEmptyDatabaseAtStart(ctx, logger, endpoints, clients); err != nil {
		return history{}, err
	}
	own := make([]*client.RecordingClient, 3)
	for i := range own {
		var err error
		if own[i], err = clients.NewClient(endpoints); err != nil {
			return history{}, err
		}
	}
	witness, compactor, lastWriter := own[0], own[1], own[2]

	lastRevision := make(chan int64, 1)
	collected := make(chan error, 1)
	go func() {
		collected <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: logger, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: clients,
		})
	}()
	var witnessed atomic.Int64
	witnessed.Store(1)
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	go follow(watching, witness, &witnessed)

	var running sync.WaitGroup
	running.Go(func() { compact(ctx, compactor, &witnessed, finish) })
	if err := startTraffic(ctx, logger, &running, endpoints, clients, chosen, finish); err != nil {
		return history{}, err
	}
	running.Wait()

	// As in etcd's test, writes without a result get time to take effect before the last one.
	time.Sleep(time.Second)
	last, err := lastWriter.Put(ctx, "last", "write")
	for err != nil {
		last, err = lastWriter.Put(ctx, "last", time.Now().String())
	}
	lastRevision <- last.Header.Revision
	if err := <-collected; err != nil {
		return history{}, err
	}
	for witnessed.Load() < last.Header.Revision {
		time.Sleep(10 * time.Millisecond)
	}
	stopWatching()
	if err := client.CheckEndOfTestHashKV(ctx, cluster(endpoints)); err != nil {
		return history{}, err
	}
	reports := clients.Reports()
	index := slices.IndexFunc(reports, func(one report.ClientReport) bool { return one.ClientID == witness.ID })
	return history{reports: reports, witness: reports[index]}, nil
}

func startTraffic(ctx context.Context, logger *zap.Logger, running *sync.WaitGroup, endpoints []string,
	clients *client.ClientSet, chosen traffic.Traffic, finish <-chan struct{},
) error {
	profile := traffic.KeyValueMedium
	limiter := rate.NewLimiter(rate.Limit(profile.MaximalQPS), profile.BurstableQPS)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	err := traffic.SimulateKeyValueTraffic(ctx, running, &profile, endpoints, clients, chosen, traffic.RunTrafficLoopParam{
		QPSLimiter:                         limiter,
		IDs:                                clients.IdentityProvider(),
		LeaseIDStorage:                     identity.NewLeaseIDStorage(),
		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(profile.MaxNonUniqueRequestConcurrency),
		KeyStore:                           keys,
		Storage:                            objects,
		Finish:                             finish,
	})
	if err != nil {
		return err
	}
	watches := traffic.WatchDefault
	return traffic.SimulateWatchTraffic(ctx, running, &watches, endpoints, clients, chosen, traffic.RunWatchLoopParam{
		Config: watches, QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish, Logger: logger,
	})
}

// follow watches all keys. A watch that a member without a leader has ended goes on at any member.
func follow(ctx context.Context, witness *client.RecordingClient, witnessed *atomic.Int64) {
	for ; ctx.Err() == nil; time.Sleep(traffic.RequestTimeout) {
		for response := range witness.Watch(clientv3.WithRequireLeader(ctx), "", witnessed.Load()+1, true, false, true) {
			for _, event := range response.Events {
				witnessed.Store(event.Kv.ModRevision)
			}
		}
	}
}

// compact takes the place of etcd's loop, which could remove revisions before the witness has seen them.
func compact(ctx context.Context, compactor *client.RecordingClient, witnessed *atomic.Int64, finish <-chan struct{}) {
	var compacted int64 = 1
	for {
		select {
		case <-finish:
			return
		case <-time.After(traffic.CompactionDefault.Period):
		}
		revision := random.RandRange(compacted, witnessed.Load()+1)
		if _, err := compactor.Compact(ctx, revision); err == nil {
			compacted = revision
		}
	}
}

// member is a process of which etcd's comparison of hashes asks only the address.
type member struct {
	e2e.EtcdProcess
	endpoint string
}

func (m member) EndpointsGRPC() []string { return []string{m.endpoint} }

func cluster(endpoints []string) *e2e.EtcdProcessCluster {
	var members []e2e.EtcdProcess
	for _, endpoint := range endpoints {
		members = append(members, member{endpoint: endpoint})
	}
	return &e2e.EtcdProcessCluster{Procs: members}
}
