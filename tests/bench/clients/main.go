// Command api-clients loads API servers through client-go and controller-runtime, and measures time and server CPU.
//
// tests/bench/run starts the servers, and passes a plan as JSON on standard input. The result of each workload is a
// line of JSON on standard output.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
)

type plan struct {
	Suite   string
	Servers []*server
	// Prefixes of the names of the workloads to run; all if empty.
	Workloads []string
	Rounds    int
	// Factors for the numbers of objects, and of operations in a round.
	Scale, Operations float64
	// The path of the network namespace from which remote clients connect.
	RemoteNamespace string `json:"remote_namespace"`
}

type suite struct {
	workloads func(scale) []workload
	// A server that is nearly idle for this long has finished the work that requests have left behind.
	quiet time.Duration
}

var suites = map[string]suite{
	"clients": {clientWorkloads, 100 * time.Millisecond},
	// Controllers delay their work to batch it.
	"growth": {growthWorkloads, 500 * time.Millisecond},
}

type scale float64

func (s scale) times(full int) int {
	return max(1, int(float64(full)*float64(s)))
}

func choose(all []workload, prefixes []string) ([]workload, error) {
	if len(prefixes) == 0 {
		return all, nil
	}
	var names []string
	for _, w := range all {
		names = append(names, w.name)
	}
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return nil, fmt.Errorf("no workload begins with %q; there are %s", prefix, strings.Join(names, ", "))
		}
	}
	return slices.DeleteFunc(all, func(w workload) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(w.name, prefix) })
	}), nil
}

func run() error {
	var p plan
	if err := json.NewDecoder(os.Stdin).Decode(&p); err != nil {
		return fmt.Errorf("reading the plan from standard input: %w", err)
	}
	suite, found := suites[p.Suite]
	if !found {
		return fmt.Errorf("no suite %q", p.Suite)
	}
	workloads, err := choose(suite.workloads(scale(p.Scale)), p.Workloads)
	if err != nil {
		return err
	}
	for _, s := range p.Servers {
		if err := s.open(p.RemoteNamespace, suite.quiet); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	for _, w := range workloads {
		began := time.Now()
		result := struct {
			Name    string   `json:"name"`
			Label   string   `json:"label"`
			Totals  []totals `json:"totals"`
			Failure string   `json:"failure"`
		}{Name: w.name, Label: w.label}
		if result.Totals, err = p.measure(w); err != nil {
			result.Failure = err.Error()
		}
		log.Printf("%s took %.0f s %s", w.name, time.Since(began).Seconds(), result.Failure)
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	log.SetFlags(0)
	// Informers warn when they are stopped. Their errors fail the workload through a handler.
	ctrllog.SetLogger(zap.New(zap.WriteTo(io.Discard)))
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
