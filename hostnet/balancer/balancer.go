package balancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/kilonova/kilonova/hostnet/haproxy"
	"github.com/kilonova/kilonova/hostnet/neighbors"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
)

// reloadInterval is the least time between two loads of rules that changes of health cause. It is
// also the delay before a failed load is retried.
const reloadInterval = 250 * time.Millisecond

// proxyInterval is how often a load balancer checks that its HAProxy runs.
const proxyInterval = time.Second

// Config is what Balancers needs.
type Config struct {
	Dir *netns.Dir
	Log *slog.Logger

	// Report receives the sorted IDs of all members of a load balancer that fail their health
	// checks. It is called when they change, and after an Apply whose spec names other ones. Calls
	// for one load balancer are in order. It must not block. It may be nil.
	Report func(balancer string, down []string)

	// Fault receives, after each Apply and whenever it changes, why HAProxy does not serve a
	// revision of a load balancer, or nil. It must not block. It may be nil.
	Fault func(balancer string, revision uint64, err error)

	ProxyDir string // holds a directory for each HAProxy; empty: haproxy.DefaultDir
}

// Balancers makes the kernel match the specs of this host's load balancers.
type Balancers struct {
	cfg    Config
	probes chan struct{} // has an element for each probe in progress on this host

	mu      sync.Mutex
	running map[string]*balancer
}

// balancer is one load balancer with its health checks.
type balancer struct {
	id      string
	host    *Balancers
	ns      *netns.Namespace
	log     *slog.Logger
	changed chan struct{} // wakes followHealth
	probes  chan struct{} // has an element for each of its probes in progress
	rate    *rate.Limiter // of its probes

	ctx    context.Context // ends its goroutines
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	spec   *spec.Balancer
	checks map[string]*check // by member
	loaded *ruleset          // nil: what the kernel has is unknown
	guard  neighbors.Guard

	proxy   *haproxy.Process
	serving *spec.Balancer // that the rules follow; nil: unknown
	traffic trafficReading
}

// New returns a Balancers that runs nothing yet.
func New(cfg Config) *Balancers {
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	cfg.ProxyDir = cmp.Or(cfg.ProxyDir, haproxy.DefaultDir)
	return &Balancers{cfg: cfg, probes: make(chan struct{}, maxHostProbes), running: map[string]*balancer{}}
}

// Apply creates or updates a load balancer. The switch must have created its link.
func (h *Balancers) Apply(ctx context.Context, s *spec.Balancer) error {
	ns, err := h.cfg.Dir.Ensure(spec.BalancerPrefix + s.ID)
	if err == nil {
		err = h.start(s.ID, ns).apply(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("apply load balancer %s: %w", s.ID, err)
	}
	return nil
}

// start returns the running load balancer with an ID, and starts it if necessary.
func (h *Balancers) start(id string, ns *netns.Namespace) *balancer {
	if old := h.find(id); old != nil && old.ns == ns {
		return old
	}
	h.stop(id) // its namespace may have been removed and created again
	b := &balancer{
		id: id, host: h, ns: ns, log: h.cfg.Log.With("load_balancer", id),
		changed: make(chan struct{}, 1), probes: make(chan struct{}, maxBalancerProbes),
		rate: rate.NewLimiter(probesPerSecond, maxBalancerProbes), proxy: haproxy.New(h.proxyDir(id), ns),
	}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.wg.Go(b.followHealth)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running[id] = b
	return b
}

func (h *Balancers) proxyDir(id string) string {
	return filepath.Join(h.cfg.ProxyDir, spec.BalancerPrefix+id)
}

func (h *Balancers) find(id string) *balancer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.running[id]
}

// stop ends the goroutines of a load balancer, and waits for them.
func (h *Balancers) stop(id string) {
	h.mu.Lock()
	b := h.running[id]
	delete(h.running, id)
	h.mu.Unlock()
	if b != nil {
		b.cancel()
		b.wg.Wait()
		b.mu.Lock() // A reading of its traffic may still use the namespace.
		defer b.mu.Unlock()
		b.serving = nil
	}
}

// Interrupt cancels the background work of a load balancer, for which an Apply may be waiting. It may
// be called during that Apply. Remove or Close must follow.
func (h *Balancers) Interrupt(id string) {
	if b := h.find(id); b != nil {
		b.cancel()
	}
}

// Remove deletes a load balancer and its namespace. Removing one that does not exist is no error.
func (h *Balancers) Remove(_ context.Context, id string) error {
	h.stop(id)
	if err := haproxy.Remove(h.proxyDir(id)); err != nil {
		return fmt.Errorf("remove load balancer %s: %w", id, err)
	}
	ns, err := h.cfg.Dir.Get(spec.BalancerPrefix + id)
	if err == nil {
		err = deleteLinks(ns)
	}
	if err == nil || errors.Is(err, os.ErrNotExist) {
		err = h.cfg.Dir.Remove(spec.BalancerPrefix + id)
	}
	if err != nil {
		return fmt.Errorf("remove load balancer %s: %w", id, err)
	}
	return nil
}

// Forget makes the next Apply of a load balancer load its rules and settings again. Its health
// checks continue.
func (h *Balancers) Forget(id string) {
	if b := h.find(id); b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.loaded, b.guard = nil, neighbors.Guard{}
	}
}

// Close ends all health checks. The kernel and HAProxy continue to forward to the members that were
// healthy.
func (h *Balancers) Close() {
	h.mu.Lock()
	var ids []string
	for id := range h.running {
		ids = append(ids, id)
	}
	h.mu.Unlock()
	for _, id := range ids {
		h.stop(id)
	}
}

func (b *balancer) apply(ctx context.Context, s *spec.Balancer) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.planChecks(s)
	b.spec = s
	// The rules come first, so the virtual IP is never reachable without them.
	if err := b.load(ctx); err != nil {
		return err
	}
	if err := b.guard.Apply(ctx, b.ns, knownHops(s)); err != nil {
		return err
	}
	if err := configureLink(b.ns, s); err != nil {
		return err
	}
	b.startChecks()
	if !slices.Equal(b.failed(), committedFailures(s)) {
		b.wake()
	}
	return nil
}

// load makes the rules match the spec and the members' health, and ends the connections that they
// no longer allow. The caller holds b.mu.
func (b *balancer) load(ctx context.Context) error {
	failed := b.failed()
	s := b.loadProxy(ctx, failed)
	next, old := render(s, failed), b.loaded
	if old != nil && old.text == next.text && slices.Equal(old.targets, next.targets) {
		return nil
	}
	b.loaded = nil
	if err := loadRules(ctx, b.ns, old, next); err != nil {
		return err
	}
	if old == nil { // the settings of connection tracking exist only after the rules have loaded it
		if err := configureNamespace(b.ns, b.spec); err != nil {
			return err
		}
	}
	if err := endConnections(b.ns, s, next.targets); err != nil {
		return err
	}
	b.loaded = next
	return nil
}

// loadProxy makes HAProxy match the spec, and returns the spec that the rules must follow. The
// caller holds b.mu.
func (b *balancer) loadProxy(ctx context.Context, failed []string) *spec.Balancer {
	err := b.proxy.Apply(ctx, b.spec, failed)
	if err == nil || errors.Is(err, haproxy.ErrPolicySkipped) || b.serving == nil {
		b.serving = b.spec
	} else {
		b.serving = withoutHandovers(b.spec, b.serving)
	}
	if b.host.cfg.Fault != nil && ctx.Err() == nil {
		b.host.cfg.Fault(b.id, b.spec.Revision, err)
	}
	return b.serving
}

// withoutHandovers returns what the rules follow while HAProxy refuses a spec. That is the spec with all its
// restrictions, except that a listener stays in the kernel if it was to be handed to HAProxy.
func withoutHandovers(next, previous *spec.Balancer) *spec.Balancer {
	s := *next
	s.Listeners = slices.Clone(s.Listeners)
	for i, l := range s.Listeners {
		for _, old := range previous.Listeners {
			if old.ID == l.ID && old.Proxy == nil && l.Proxy != nil {
				old.Allowed = l.Allowed
				s.Listeners[i] = old
			}
		}
	}
	return &s
}

// awaitWork waits for a change of health, or until HAProxy needs attention. It reports false when
// the load balancer stops.
func (b *balancer) awaitWork(tick <-chan time.Time) bool {
	for {
		select {
		case <-b.ctx.Done():
			return false
		case <-b.changed:
			return true
		case <-tick:
		}
		b.mu.Lock()
		due := b.proxy.NeedsApply()
		b.mu.Unlock()
		if due {
			return true
		}
	}
}

func (b *balancer) wake() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// followHealth loads new rules and reports whenever the health of a member has changed. It also
// starts a HAProxy that has ended.
func (b *balancer) followHealth() {
	ticker := time.NewTicker(proxyInterval)
	defer ticker.Stop()
	for warned := false; b.awaitWork(ticker.C); {
		b.mu.Lock()
		failed, began := b.failed(), time.Now()
		err := b.load(b.ctx)
		b.mu.Unlock()
		switch {
		case b.ctx.Err() != nil:
			return
		case err != nil:
			if !warned {
				b.log.Warn("failed to update a load balancer after a change of health, will retry", "err", err)
			}
			b.wake()
		case b.host.cfg.Report != nil:
			b.host.cfg.Report(b.id, failed)
		}
		warned = err != nil
		// A large rule set takes seconds to load. A member that keeps failing and recovering must
		// not make that a permanent load on the host.
		if !backoff.Sleep(b.ctx, max(reloadInterval, 4*time.Since(began))) {
			return
		}
	}
}
