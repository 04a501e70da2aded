package balancer

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
)

// The limits of health checks. Probes beyond them wait, so checks are less frequent than asked.
const (
	maxBalancerProbes = 128  // in progress for one load balancer
	maxHostProbes     = 8192 // in progress on the host
	probesPerSecond   = 200  // of one load balancer
)

// check is the health check of one member.
type check struct {
	member  string
	address netip.AddrPort
	header  int // see spec.Member.ProbeHeader
	monitor *spec.Monitor
	cancel  context.CancelFunc // nil until it is started
	failed  atomic.Bool

	// unproven is set for a member that was added to a running load balancer and has not passed a
	// probe yet. Its first failure is enough to take it out.
	unproven bool
}

// planChecks makes the set of checks match a new spec. The caller holds b.mu.
func (b *balancer) planChecks(s *spec.Balancer) {
	known := map[string]bool{}
	if b.spec != nil {
		for _, p := range b.spec.Pools {
			for _, m := range p.Members {
				known[m.ID] = true
			}
		}
	}
	checks := map[string]*check{}
	for _, p := range s.Pools {
		if p.Monitor == nil {
			continue
		}
		for _, m := range p.Members {
			old := b.checks[m.ID]
			if old != nil && old.address == m.Probe && old.header == m.ProbeHeader && reflect.DeepEqual(old.monitor, p.Monitor) {
				checks[m.ID] = old
				continue
			}
			c := &check{member: m.ID, address: m.Probe, header: m.ProbeHeader, monitor: p.Monitor, unproven: b.spec != nil && !known[m.ID]}
			c.failed.Store(old == nil && m.Failed || old != nil && old.failed.Load())
			checks[m.ID] = c
		}
	}
	for id, old := range b.checks {
		if checks[id] != old && old.cancel != nil {
			old.cancel()
		}
	}
	b.checks = checks
}

// startChecks starts the checks that do not run yet. The caller holds b.mu.
func (b *balancer) startChecks() {
	for _, c := range b.checks {
		if c.cancel == nil {
			ctx, cancel := context.WithCancel(b.ctx)
			c.cancel = cancel
			b.wg.Go(func() { b.runCheck(ctx, c) })
		}
	}
}

// failed returns the sorted IDs of the members that fail their checks. The caller holds b.mu.
func (b *balancer) failed() []string {
	var ids []string
	for id, c := range b.checks {
		if c.failed.Load() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// committedFailures returns the sorted IDs of the members that have failed according to a spec.
func committedFailures(s *spec.Balancer) []string {
	var ids []string
	for _, p := range s.Pools {
		for _, m := range p.Members {
			if m.Failed {
				ids = append(ids, m.ID)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

func (b *balancer) runCheck(ctx context.Context, c *check) {
	contrary := 0 // results in a row that contradict c.failed
	for pause := rand.N(min(c.monitor.Delay, time.Second) + 1); backoff.Sleep(ctx, pause); pause = c.monitor.Delay {
		err := b.probeWithinLimits(ctx, c)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errNoSocket) {
			b.log.Debug("skipped a health check", "member", c.member, "err", err)
			continue
		}
		needed := c.monitor.Rise
		if err != nil {
			needed = c.monitor.Fall
		}
		c.unproven = c.unproven && err != nil
		if contrary++; (err != nil) == c.failed.Load() {
			contrary = 0
		} else if contrary >= needed || c.unproven {
			contrary = 0
			c.failed.Store(err != nil)
			b.log.Info("health of a load balancer's member changed", "member", c.member, "healthy", err == nil, "err", err)
			b.wake()
		}
	}
}

func (b *balancer) probeWithinLimits(ctx context.Context, c *check) error {
	for _, inProgress := range []chan struct{}{b.probes, b.host.probes} {
		select {
		case inProgress <- struct{}{}:
			defer func() { <-inProgress }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := b.rate.Wait(ctx); err != nil {
		return err
	}
	return probe(ctx, b.ns, c.monitor, c.address, c.header)
}
