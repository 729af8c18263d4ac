package coraclekube

import (
	"context"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

// Interval at which a Clock looks for jumps that did not come through Advance. Each look is a process.
const followInterval = 200 * time.Millisecond

// The JSON of `coracle test clock`.
type reading struct {
	Now           time.Time `json:"now"`
	OffsetSeconds float64   `json:"offsetSeconds"`
}

// Clock is real time plus the cluster's offset, for controllers and work queues that take a clock of k8s.io/utils.
// A jump fires the timers that it passes. Tickers keep real time, like the cluster's own heartbeats.
type Clock struct {
	clock.RealClock
	cluster *Cluster

	mutex  sync.Mutex
	offset time.Duration
	timers map[*timer]struct{}
}

var _ clock.WithTickerAndDelayedExecution = (*Clock)(nil)

// Clock returns the clock that follows this cluster's until the cluster ends.
func (c *Cluster) Clock(ctx context.Context) (*Clock, error) {
	c.clockMutex.Lock()
	defer c.clockMutex.Unlock()
	if c.clock == nil {
		follower := &Clock{cluster: c, offset: -1 << 63, timers: map[*timer]struct{}{}}
		if err := follower.update(ctx); err != nil {
			return nil, err
		}
		c.clock = follower
		go follower.follow()
	}
	return c.clock, nil
}

func (c *Clock) follow() {
	for {
		select {
		case <-c.cluster.ended:
			return
		case <-time.After(followInterval):
			// A failure leaves the offset as it is until the next round, and Advance reports its own.
			_ = c.update(context.Background())
		}
	}
}

func (c *Clock) update(ctx context.Context) error {
	var reading reading
	if err := c.cluster.decode(ctx, &reading, "clock", "-o", "json"); err != nil {
		return err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	// The offset only grows, so a smaller one is an answer that another has overtaken.
	offset := time.Duration(reading.OffsetSeconds * float64(time.Second))
	hasJumped := offset > c.offset
	c.offset = max(c.offset, offset)
	for t := range c.timers {
		left := time.Until(t.deadline) - c.offset
		if hasJumped && t.real.Stop() {
			t.real.Reset(left)
		}
		if left <= 0 {
			delete(c.timers, t)
		}
	}
	return nil
}

// Now returns the cluster's time.
func (c *Clock) Now() time.Time {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return time.Now().Add(c.offset)
}

// Since returns the cluster's time that has passed since then.
func (c *Clock) Since(then time.Time) time.Duration { return c.Now().Sub(then) }

// Sleep returns when the cluster's clock has moved on by d.
func (c *Clock) Sleep(d time.Duration) { <-c.After(d) }

// After is NewTimer(d).C().
func (c *Clock) After(d time.Duration) <-chan time.Time { return c.NewTimer(d).C() }

// NewTimer returns a timer that sends the cluster's time when that has moved on by d.
func (c *Clock) NewTimer(d time.Duration) clock.Timer {
	fired := make(chan time.Time, 1)
	return c.start(d, fired, func() {
		select {
		case fired <- c.Now():
		default:
		}
	})
}

// AfterFunc calls f in a goroutine of its own when the cluster's clock has moved on by d.
func (c *Clock) AfterFunc(d time.Duration, f func()) clock.Timer { return c.start(d, nil, f) }

func (c *Clock) start(d time.Duration, fired chan time.Time, f func()) *timer {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	t := &timer{clock: c, fired: fired, real: time.AfterFunc(d, f)}
	t.register(d)
	return t
}

// A real timer, which a jump sets to the time that is left.
type timer struct {
	clock    *Clock
	fired    chan time.Time
	real     *time.Timer
	deadline time.Time // By the cluster's clock.
}

// The caller holds the clock's mutex.
func (t *timer) register(d time.Duration) {
	t.deadline = time.Now().Add(t.clock.offset).Add(d)
	t.clock.timers[t] = struct{}{}
}

func (t *timer) C() <-chan time.Time { return t.fired }

func (t *timer) Stop() bool {
	t.clock.mutex.Lock()
	defer t.clock.mutex.Unlock()
	delete(t.clock.timers, t)
	return t.real.Stop()
}

func (t *timer) Reset(d time.Duration) bool {
	t.clock.mutex.Lock()
	defer t.clock.mutex.Unlock()
	// As with the timers of package time, no old value arrives after a reset.
	select {
	case <-t.fired:
	default:
	}
	t.register(d)
	return t.real.Reset(d)
}
