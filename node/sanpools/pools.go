package sanpools

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// Config holds the dependencies of Pools.
type Config struct {
	Node      cluster.NodeID
	ClusterID string
	Dir       string // for guards and temporary files
	Cluster   loop.Cluster
	Peers     Peers
	Report    func(context.Context, cluster.PoolStatus)
	Log       *slog.Logger

	Host Host // nil: the node has no access to a SAN
}

// Host is the node's kernel and programs. See package san.
type Host interface {
	LUNs() []*san.LUN
	Find(wwid string) (*san.LUN, error)
	Open(ctx context.Context, wwid string) (*san.LUN, error)
	Scan()
	Resize(ctx context.Context, l *san.LUN) error
	Suspend(l *san.LUN) error
	Resume(l *san.LUN) error
	LimitQueueing(ctx context.Context, l *san.LUN) error
	Forget(wwid string) error

	Initiator() string
	HasSession(portal string) bool
	Login(ctx context.Context, portal, user, password string) error

	Mapper(pool, prefix string) Mapper
	Reservations(l *san.LUN, g san.Guard) Reservations
}

// Mapper is a san.Mapper.
type Mapper interface {
	Path(name string) string
	Map(name, lun string, extents []san.Extent) error
	IsOpen(name string) (bool, error)
	Unmap(name string) error
	Names() []string
}

// Reservations is a san.Reservations.
type Reservations interface {
	Keys(ctx context.Context) ([]string, error)
	Register(ctx context.Context, key string) error
	Registered(ctx context.Context, key string) (bool, error)
	Unregister(ctx context.Context) error
	Preempt(ctx context.Context, own, victim string) error

	Reserve(ctx context.Context, key string) error
	Reserved(ctx context.Context) bool
	Release(ctx context.Context, key string) error
	TryWrite(p san.Path) error
}

// Linux is the Host that this process runs on.
type Linux struct{ san.Host }

// Mapper implements Host. A volume has the same path on every host.
func (Linux) Mapper(pool, prefix string) Mapper {
	return san.Mapper{Dir: filepath.Join("/dev/kilonova", pool), Prefix: prefix}
}

// Reservations implements Host.
func (Linux) Reservations(l *san.LUN, g san.Guard) Reservations {
	return san.Reservations{LUN: l, Guard: g}
}

// Pools has a Pool for each SAN pool in the state.
type Pools struct {
	cfg     Config
	changed chan struct{}

	mu     sync.Mutex
	pools  map[string]*Pool // by the ID of the physical volume
	logins string           // what is wrong with the iSCSI sessions
}

// New returns a Pools. The caller calls Run.
func New(c Config) *Pools {
	return &Pools{cfg: c, changed: make(chan struct{}, 1), pools: map[string]*Pool{}}
}

// Changed receives a value after the result of Facts may have changed.
func (ps *Pools) Changed() <-chan struct{} { return ps.changed }

func (ps *Pools) announce() {
	select {
	case ps.changed <- struct{}{}:
	default:
	}
}

func unavailable(format string, args ...any) error {
	return cluster.Errorf(cluster.Unavailable, format, args...)
}

// Pool finds a pool by its name, whether or not the node can use it now.
func (ps *Pools) Pool(name string) (*Pool, bool) {
	view, _ := ps.cfg.Cluster.Latest()
	record, ok := view.StoragePool(name)
	if !ok || record.Kind != cluster.PoolSAN || ps.cfg.Host == nil {
		return nil, false
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.pools[record.LUN.ID] == nil {
		ps.pools[record.LUN.ID] = newPool(ps, record)
	}
	return ps.pools[record.LUN.ID], true
}

func (ps *Pools) poolOf(path string) (*Pool, error) {
	if p, ok := ps.Pool(filepath.Base(filepath.Dir(path))); ok {
		return p, nil
	}
	return nil, fmt.Errorf("%s is in no SAN pool", path)
}

// OpenBlock implements virt.BlockDevices.
func (ps *Pools) OpenBlock(ctx context.Context, path string, use virt.BlockUse) (layers virt.BlockLayers, release func(), err error) {
	p, err := ps.poolOf(path)
	if err != nil {
		return nil, nil, err
	}
	return p.Open(ctx, filepath.Base(path), use)
}

// Facts returns the traits of the pools that this node can use, and what is wrong. Until the first check
// of a pool has ended, its trait stays as in have, so that a restart does not take the node's work away.
func (ps *Pools) Facts(view *cluster.View, have *cluster.Node) (traits, troubles []string) {
	for record := range view.SANPools() {
		p, ok := ps.Pool(record.Name)
		if !ok {
			continue
		}
		h := p.lastHealth()
		if h.known && h.problem == "" || !h.known && have.ReachesBackend(record.Backend()) {
			traits = append(traits, record.Backend().Trait())
		}
		if h.problem+h.warning != "" {
			troubles = append(troubles, "the pool "+p.name+": "+h.problem+h.warning)
		}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.logins != "" {
		troubles = append(troubles, ps.logins)
	}
	return traits, troubles
}

// Run checks the pools, releases what is no longer used and keeps the iSCSI sessions, until ctx ends.
func (ps *Pools) Run(ctx context.Context) {
	if ps.cfg.Host == nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { ps.keepSessions(ctx) })
	running := map[*Pool]context.CancelFunc{}
	for {
		view, changed := ps.cfg.Cluster.Latest()
		wanted := map[*Pool]bool{}
		for record := range view.SANPools() {
			p, ok := ps.Pool(record.Name)
			if wanted[p] = true; ok && running[p] == nil {
				own, cancel := context.WithCancel(ctx)
				running[p] = cancel
				wg.Go(func() { p.monitor(own) })
				wg.Go(func() { p.sweep(own) })
			}
		}
		for p, cancel := range running {
			if !wanted[p] {
				cancel()
				delete(running, p)
				wg.Go(func() { p.leave(ctx) })
			}
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) || !backoff.SleepOrWake(ctx, time.Hour, changed) {
			return
		}
	}
}
