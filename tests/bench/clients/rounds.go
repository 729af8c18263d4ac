package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// Bounds a round, and the loading of a fixture.
	stepTimeout = 5 * time.Minute
	// The number of concurrent clients where a workload has several.
	workers = 16
	// The uncounted first round is this many times shorter than the others.
	warmUpShare  = 10
	pollInterval = 10 * time.Millisecond
)

// A workload is one line of the published table.
type workload struct {
	name, label string
	needs       *fixture
	// The number of operations in a round.
	count int
	start starter
	// Connects from the second network namespace.
	remote bool
	// Runs one operation in each round and no warm-up, because only the first read after a write is of interest.
	once bool
}

// A fixture is a set of objects, which is stored when the first workload needs it.
type fixture struct {
	load func(context.Context, *connection) error
}

// A starter prepares a turn of count operations, and is not measured. Its context ends with the round.
type starter func(ctx context.Context, c *connection, count int) (turn, error)

// A turn is one server's measured part of a round. It fails if an answer is wrong.
type turn func(*totals) error

// An operation gets its number within the turn.
type operation func(ctx context.Context, c *connection, number int) error

// The totals of all rounds. Medians would hide periodic work, such as garbage collections and snapshots.
type totals struct {
	Operations int     `json:"operations"`
	Seconds    float64 `json:"seconds"`
	CPU        float64 `json:"cpu"`
	// Seconds, set only by a workload that measures how long another client is held up.
	Stalled float64 `json:"stalled"`
}

// parallel runs count operations on a number of concurrent clients, and stops at the first error.
func parallel(ctx context.Context, c *connection, clients, count int, do operation) error {
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range clients {
		group.Go(func() error {
			for number := int(next.Add(1)); number <= count; number = int(next.Add(1)) {
				if err := do(ctx, c, number-1); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// repeat is the starter of operations that need no preparation.
func repeat(clients int, do operation) starter {
	return func(ctx context.Context, c *connection, count int) (turn, error) {
		return func(*totals) error { return parallel(ctx, c, clients, count, do) }, nil
	}
}

func poll(ctx context.Context, done wait.ConditionWithContextFunc) error {
	return wait.PollUntilContextCancel(ctx, pollInterval, true, done)
}

func expect[T comparable](what string, got, want T) error {
	if got != want {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}

// each visits the servers in order, and names the one that fails.
func (p *plan) each(visit func(int, *server) error) error {
	for i, s := range p.Servers {
		if err := visit(i, s); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return nil
}

func (p *plan) measure(w workload) ([]totals, error) {
	err := p.each(func(_ int, s *server) error {
		if _, tried := s.loaded[w.needs]; !tried {
			ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
			defer cancel()
			s.loaded[w.needs] = w.needs.load(ctx, s.local)
		}
		return s.loaded[w.needs]
	})
	count := 1
	if err == nil && !w.once {
		count = scale(p.Operations).times(w.count)
		err = p.round(w, 0, max(1, count/warmUpShare), make([]totals, len(p.Servers)))
	}
	sums := make([]totals, len(p.Servers))
	for number := 1; number <= p.Rounds && err == nil; number++ {
		err = p.round(w, number, count, sums)
	}
	return sums, err
}

// round gives each server one turn, and adds to its totals. Round 0 is the warm-up.
func (p *plan) round(w workload, number, count int, sums []totals) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	turns := make([]turn, len(p.Servers))
	err := p.each(func(i int, s *server) (err error) {
		c := s.local
		if w.remote {
			c = s.remote
		}
		if turns[i], err = w.start(ctx, c, count); err == nil {
			_, err = s.settle(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	before := make([]time.Duration, len(p.Servers))
	after := make([]time.Duration, len(p.Servers))
	err = p.each(func(i int, s *server) (err error) {
		if s.Profiles != "" && number > 0 {
			stop, err := s.profile(fmt.Sprintf("%s-%d", w.name, number))
			if err != nil {
				return err
			}
			defer stop()
		}
		if before[i], err = s.cpu(); err != nil {
			return err
		}
		began := time.Now()
		if err := turns[i](&sums[i]); err != nil {
			return err
		}
		sums[i].Seconds += time.Since(began).Seconds()
		sums[i].Operations += count
		after[i], err = s.settle(ctx)
		return err
	})
	if err != nil {
		return err
	}
	return p.each(func(i int, s *server) (err error) {
		if s.ChargeWholeRound {
			after[i], err = s.cpu()
		}
		sums[i].CPU += (after[i] - before[i]).Seconds()
		return err
	})
}
