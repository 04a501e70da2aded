package cephfence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/node/loop"
)

// Ceph is a connection to a Ceph cluster. See rbd.Client.
type Ceph interface {
	Address(ctx context.Context) (netip.Addr, error)
	Monitors(ctx context.Context) (map[netip.Addr]string, error)
	OSDMap(ctx context.Context) (*rbd.OSDMap, error)
	Block(ctx context.Context, a netip.Addr, d time.Duration) error
	Unblock(ctx context.Context, a netip.Addr) error
}

// Config holds what the leader and the agents share.
type Config struct {
	Cluster loop.Cluster
	Connect func(pool string) (Ceph, error) // by the pool's name
	Log     *slog.Logger
}

const (
	// tick is the longest time between two looks at the state, and rest the shortest.
	tick = time.Second
	rest = 50 * time.Millisecond

	// passWithin limits one pass, in case one of Ceph's programs ignores its own timeouts.
	passWithin = 3 * time.Minute
)

var retries = backoff.Policy{Min: time.Second, Max: 15 * time.Second}

// worker tends one Ceph cluster.
type worker interface {
	// due reports whether pass has something to do. It does not block.
	due(view *cluster.View, now time.Time) bool
	pass(ctx context.Context) error
}

// forEachCeph runs a worker for each Ceph cluster that has a pool, until ctx ends.
func (c Config) forEachCeph(ctx context.Context, warning string, newWorker func(link) worker) {
	forEach(ctx, c, (*cluster.View).CephClusters, warning, func(l link, _ []*cluster.CephPool) worker { return newWorker(l) })
}

// forEach runs a worker for each key of the map that list returns, until ctx ends.
func forEach[T any](ctx context.Context, c Config, list func(*cluster.View) map[string]T, warning string, newWorker func(link, T) worker) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[string]context.CancelFunc{}
	for ctx.Err() == nil {
		view, changed := c.Cluster.Latest()
		all := list(view)
		for ceph, about := range all {
			if running[ceph] == nil {
				own, stop := context.WithCancel(ctx)
				running[ceph] = stop
				l := link{c, ceph}
				wg.Go(func() { l.work(own, warning, newWorker(l, about)) })
			}
		}
		for ceph, stop := range running {
			if _, ok := all[ceph]; !ok {
				stop()
				delete(running, ceph)
			}
		}
		backoff.Sleep(ctx, rest)
		backoff.SleepOrWake(ctx, time.Hour, changed)
	}
}

// work runs a worker's passes. After a failure it waits, but not if a fence changes meanwhile.
func (l link) work(ctx context.Context, warning string, w worker) {
	var retryAt time.Time
	var tried uint64
	for failures, logged := 0, ""; ctx.Err() == nil; {
		view, changed := l.Cluster.Latest()
		newest := uint64(0)
		for c := range view.FencedCephClients(l.ceph) {
			newest = max(newest, c.Revision)
		}
		if now := time.Now(); (newest != tried || now.After(retryAt)) && w.due(view, now) {
			limited, cancel := context.WithTimeout(ctx, passWithin)
			err := w.pass(limited)
			cancel()
			if tried = newest; err == nil || cluster.CodeOf(err) == cluster.Stale || ctx.Err() != nil {
				failures, logged = 0, ""
			} else {
				if err.Error() != logged {
					l.Log.Warn(warning, "err", err)
				}
				failures, logged = failures+1, err.Error()
				retryAt = time.Now().Add(retries.After(failures))
			}
		}
		backoff.Sleep(ctx, rest)
		backoff.SleepOrWake(ctx, tick, changed)
	}
}

// link is the way to one Ceph cluster and to its records in the state.
type link struct {
	Config
	ceph string
}

// connect calls try with the credentials of each pool in the Ceph cluster, until one call succeeds.
func (l link) connect(view *cluster.View, try func(Ceph) error) error {
	err := errors.New("the Ceph cluster has no pool")
	for _, p := range view.CephClusters()[l.ceph] {
		var ceph Ceph
		if ceph, err = l.Connect(p.Name); err == nil {
			err = try(ceph)
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// osdMap reads the map, and checks that it is that of the expected Ceph cluster.
func (l link) osdMap(ctx context.Context, view *cluster.View) (ceph Ceph, m *rbd.OSDMap, err error) {
	err = l.connect(view, func(c Ceph) (err error) {
		ceph = c
		if m, err = c.OSDMap(ctx); err != nil {
			return err
		}
		if fsid := view.CephClusters()[l.ceph][0].FSID; fsid != "" && fsid != m.FSID {
			return fmt.Errorf("the monitors belong to the Ceph cluster %s, not to %s", m.FSID, fsid)
		}
		return nil
	})
	return ceph, m, err
}

// advance commits the next state of a client's fence, and returns the client as it then is.
func (l link) advance(ctx context.Context, c *cluster.CephClient, to cluster.CephFenceState) (*cluster.CephClient, error) {
	op := &cluster.AdvanceCephFence{Ceph: c.Ceph, Node: c.Node, Revision: c.Revision, To: to}
	res, err := loop.Submit(ctx, l.Cluster, cluster.Command{Op: op})
	if err != nil {
		return c, err
	}
	next := *c
	next.Revision, next.Fence.State, next.Problem = res.Index, to, ""
	return &next, nil
}

// note commits a client's problem if it has changed.
func (l link) note(ctx context.Context, c *cluster.CephClient, problem string) error {
	if problem = cluster.OneLine(problem); problem == c.Problem {
		return nil
	}
	return loop.Propose(ctx, l.Cluster, &cluster.AdvanceCephFence{Ceph: c.Ceph, Node: c.Node, Revision: c.Revision, To: c.Fence.State, Problem: problem})
}

// failed notes an error as the client's problem, and returns it.
func (l link) failed(ctx context.Context, c *cluster.CephClient, err error) error {
	if err == nil || cluster.CodeOf(err) == cluster.Stale {
		return err
	}
	_ = l.note(ctx, c, err.Error()) // The next attempt notes it again.
	return fmt.Errorf("node %s: %w", c.NodeName, err)
}

// lift removes the entries of a client whose fence is lifting, reads that back, and ends the fence.
// It keeps an entry that another fence needs.
func (l link) lift(ctx context.Context, ceph Ceph, c *cluster.CephClient) error {
	var removed []netip.Addr
	for _, a := range addressesOf(c) {
		view, err := l.Cluster.Read(ctx)
		if err != nil {
			return err
		}
		if now, ok := view.CephClient(c.Ceph, c.Node); !ok || now.Revision != c.Revision {
			return cluster.Errorf(cluster.Stale, "the fence of node %s has changed", c.NodeName)
		}
		if neededBy(view, c.Ceph, a) {
			continue
		}
		if err := ceph.Unblock(ctx, a); err != nil {
			return err
		}
		removed = append(removed, a)
	}
	m, err := ceph.OSDMap(ctx)
	if err != nil {
		return err
	}
	for _, a := range removed {
		if !m.Expiry(a).IsZero() {
			return fmt.Errorf("the address %s is still on Ceph's blocklist", a)
		}
	}
	if _, err := l.advance(ctx, c, ""); err != nil {
		return err
	}
	l.Log.Info("lifted the fence of a node in Ceph", "fenced", c.NodeName, "addresses", c.Addresses)
	return nil
}

// neededBy reports whether a fence needs an address on the blocklist.
func neededBy(view *cluster.View, ceph string, a netip.Addr) bool {
	for c := range view.FencedCephClients(ceph) {
		if c.Fence.State != cluster.CephFenceAdding && c.Fence.State != cluster.CephFenceActive {
			continue
		}
		for _, b := range addressesOf(c) {
			if a == b {
				return true
			}
		}
	}
	return false
}

func addressesOf(c *cluster.CephClient) []netip.Addr {
	all := make([]netip.Addr, len(c.Addresses))
	for i, text := range c.Addresses {
		all[i] = netip.MustParseAddr(text) // Apply has checked it.
	}
	return all
}
