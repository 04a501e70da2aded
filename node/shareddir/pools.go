package shareddir

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt/volume"
)

// PoolsConfig holds the dependencies of Pools.
type PoolsConfig struct {
	Node      cluster.NodeID
	ClusterID string
	DataDir   string
	Simulated bool // the node has no QEMU, and the size of its default pool is made up
	Cluster   interface {
		Cluster
		Latest() (*cluster.View, <-chan struct{})
	}
	Shared *Monitor // of the built-in shared directory; the caller runs it
	Peers  Peers
	Log    *slog.Logger

	// Outdated is called for a pool of this node alone that has lost what was written after a time, or with
	// the zero time everything. The pool is unusable until the call has succeeded. It may be nil.
	Outdated func(ctx context.Context, pool string, since time.Time) error
}

// Pools keeps a volume store and a Monitor for each named pool that this node has, and reports the
// status of all directories to the cluster. Its methods are safe for concurrent use.
type Pools struct {
	cfg     PoolsConfig
	changed chan struct{}

	mu       sync.Mutex
	monitors map[string]*Monitor // by the ID of the directory
}

// NewPools returns a Pools. The caller calls Run.
func NewPools(c PoolsConfig) *Pools {
	return &Pools{cfg: c, changed: make(chan struct{}, 1), monitors: map[string]*Monitor{}}
}

// Changed receives a value after a pool has become usable or unusable.
func (p *Pools) Changed() <-chan struct{} { return p.changed }

// monitor returns the Monitor of a pool's directory on this node, which Run may not have started yet.
func (p *Pools) monitor(pool *cluster.StoragePool) (*Monitor, error) {
	d, ok := pool.DirectoryOn(p.cfg.Node)
	if !ok {
		return nil, fmt.Errorf("this node does not have the pool %s", pool.Name)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m, ok := p.monitors[d.ID]; ok {
		return m, nil
	}
	store, err := volume.OpenPool(pool.Name, d.Path, p.cfg.ClusterID)
	if err != nil {
		return nil, err
	}
	c := p.cfg.Shared.cfg
	c.Dir, c.Store, c.Log, c.pool = d.Path, store, p.cfg.Log.With("pool", pool.Name), d
	if c.exclusive() && p.cfg.Outdated != nil {
		c.remembered = filepath.Join(p.cfg.DataDir, stampsDir, filepath.Base(d.ID))
		c.outdated = func(ctx context.Context, since time.Time) error { return p.cfg.Outdated(ctx, pool.Name, since) }
	}
	m := New(c)
	if c.remembered != "" {
		store.ConfirmWith(m.confirmStamp)
	}
	m.changed, p.monitors[d.ID] = p.changed, m
	return m, nil
}

// Store returns the store of a named pool, and whether other nodes share its directory. The store is
// nil if this node has no such pool. Store waits a short time for the pool's first check, so that a
// restart of the daemon does not look like an outage.
func (p *Pools) Store(name string) (store *volume.Store, shared bool) {
	if pool, ok := p.cfg.Cluster.Local().StoragePool(name); ok {
		if m, err := p.monitor(pool); err == nil {
			m.Status(context.Background())
			return m.cfg.Store, pool.Backend().ClusterWide()
		}
	}
	return nil, false
}

// Traits returns the traits of the named pools that this node can use. Until the first check of a
// pool has ended, its trait stays as in have, so that a restart does not take the node's work away.
func (p *Pools) Traits(view *cluster.View, have *cluster.Node) (traits []string) {
	for pool := range view.StoragePools() {
		if m, err := p.monitor(pool); err == nil {
			if s, _ := m.last(); s.Usable || !s.Known && have.ReachesBackend(pool.Backend()) {
				traits = append(traits, pool.Backend().Trait())
			}
		}
	}
	return traits
}

// Run monitors the pools until ctx ends.
func (p *Pools) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { p.reportDirectories(ctx) })
	running := map[*Monitor]context.CancelFunc{}
	for {
		view, changed := p.cfg.Cluster.Latest()
		wanted := map[*Monitor]bool{}
		for pool := range view.StoragePools() {
			m, err := p.monitor(pool)
			if wanted[m] = true; err == nil && running[m] == nil {
				own, cancel := context.WithCancel(ctx)
				running[m] = cancel
				wg.Go(func() { m.Run(own) })
			}
		}
		for m, cancel := range running {
			if !wanted[m] {
				cancel()
				delete(running, m)
				p.mu.Lock()
				delete(p.monitors, m.cfg.pool.ID)
				p.mu.Unlock()
			}
		}
		if !backoff.Sleep(ctx, min(retryEvery, p.cfg.Shared.cfg.every)) || !backoff.SleepOrWake(ctx, time.Hour, changed) {
			return
		}
	}
}
