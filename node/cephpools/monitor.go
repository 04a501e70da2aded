package cephpools

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	checkEvery  = 20 * time.Second // while a pool is usable
	retryEvery  = 3 * time.Second
	checkWithin = 15 * time.Second

	// tolerated is how many checks in a row may fail before a usable pool counts as unusable.
	tolerated = 1
)

// ErrNotChecked is the result for a pool whose first check has not ended.
var ErrNotChecked = errors.New("it has not been checked yet")

// errRestoreHeld keeps a restored cluster away from images that the original cluster may still use.
var errRestoreHeld = errors.New("it belongs to the original cluster until `kilonova cluster confirm-restore`")

// Cluster is the replicated state as the monitor uses it.
type Cluster interface {
	// Latest returns this node's newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})
}

// Config holds the dependencies of a Monitor.
type Config struct {
	Dir     string // a private directory; the files of each pool are in a subdirectory
	Cluster Cluster
	Log     *slog.Logger

	Timeout time.Duration // see rbd.Config

	// CheckNamespaces, if set, returns an error unless guests can open images in a namespace.
	CheckNamespaces func(context.Context) error

	check func(context.Context, *rbd.Client) error // replaced in tests
}

// Monitor holds the clients of the pools and the results of their checks.
type Monitor struct {
	cfg     Config
	changed chan struct{}

	mu    sync.Mutex
	pools map[string]*Pool // by ID
}

// Pool is one revision of a registered pool, as this node sees it.
type Pool struct {
	Record *cluster.CephPool
	Client *rbd.Client
	Dir    string // private to this pool, and removed with it

	recheck chan struct{}

	mu      sync.Mutex
	problem error
	warning string
}

// New returns a Monitor. The caller calls Run.
func New(c Config) *Monitor {
	if c.check == nil {
		c.check = check
	}
	return &Monitor{cfg: c, changed: make(chan struct{}, 1), pools: map[string]*Pool{}}
}

func check(ctx context.Context, c *rbd.Client) error {
	if err := disk.CheckRBDDriver(ctx); err != nil {
		return err
	}
	err := c.Check(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w within %s", rbd.ErrUnavailable, checkWithin)
	}
	return err
}

// Changed is signalled when the result for a pool has changed. It is for one receiver.
func (m *Monitor) Changed() <-chan struct{} { return m.changed }

// Pool returns the pool with the given name, whether or not it is usable.
func (m *Monitor) Pool(name string) (*Pool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	view, _ := m.cfg.Cluster.Latest() // under the lock, so that no older record replaces a newer one
	record, ok := view.CephPool(name)
	if !ok {
		return nil, fmt.Errorf("the Ceph pool %s is not registered", name)
	}
	old := m.pools[record.ID]
	if old != nil && old.Record.Revision == record.Revision {
		return old, nil
	}
	dir := filepath.Join(m.cfg.Dir, record.ID)
	client, err := Open(dir, record, m.cfg.Timeout)
	if err != nil {
		return nil, err
	}
	p := &Pool{Record: record, Client: client, Dir: dir, recheck: make(chan struct{}, 1), problem: ErrNotChecked}
	m.pools[record.ID] = p
	return p, nil
}

// Open returns a client for a pool; see rbd.Open.
func Open(dir string, p *cluster.CephPool, timeout time.Duration) (*rbd.Client, error) {
	return rbd.Open(dir, rbd.Config{
		Monitors: p.Monitors, Pool: p.Pool, Namespace: p.Namespace, DataPool: p.DataPool, User: p.User, Key: p.Key, Timeout: timeout,
	})
}

// View returns this node's newest view of the cluster.
func (m *Monitor) View() *cluster.View {
	view, _ := m.cfg.Cluster.Latest()
	return view
}

// Usable returns nil if the last checks of the pool succeeded, and otherwise the reason.
func (p *Pool) Usable() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.problem != nil {
		return fmt.Errorf("the Ceph pool %s cannot be used: %w", p.Record.Name, p.problem)
	}
	return nil
}

// SetWarning records something that the operator must repair in a pool that is usable, or "".
func (p *Pool) SetWarning(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.warning = text
}

// Warning returns what SetWarning recorded last.
func (p *Pool) Warning() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.warning
}

// Recheck asks for a check soon, because an operation on the pool has failed.
func (p *Pool) Recheck() { signal(p.recheck) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run checks each pool until ctx ends, and deletes the files of pools that were removed.
func (m *Monitor) Run(ctx context.Context) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	running := map[*Pool]context.CancelFunc{}
	for first := true; ; first = false {
		view, changed := m.cfg.Cluster.Latest()
		current := map[*Pool]bool{}
		for record := range view.CephPools() {
			p, err := m.Pool(record.Name)
			if err != nil {
				continue // The node's inventory reports it.
			}
			if current[p] = true; running[p] == nil {
				watching, stop := context.WithCancel(ctx)
				running[p] = stop
				watchers.Go(func() { m.watch(watching, p) })
			}
		}
		removed := first
		for p, stop := range running {
			if !current[p] {
				stop()
				delete(running, p)
				removed = true
			}
		}
		if removed {
			m.removeUnregistered()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// removeUnregistered deletes the keys and other files of pools that the state no longer has.
func (m *Monitor) removeUnregistered() {
	m.mu.Lock()
	defer m.mu.Unlock()
	view, _ := m.cfg.Cluster.Latest()
	dirs, _ := os.ReadDir(m.cfg.Dir) // It does not exist before the first pool.
	for _, dir := range dirs {
		if _, ok := view.CephPool(dir.Name()); ok {
			continue
		}
		delete(m.pools, dir.Name())
		if err := os.RemoveAll(filepath.Join(m.cfg.Dir, dir.Name())); err != nil {
			m.cfg.Log.Warn("failed to delete the files of a removed Ceph pool, will retry when the daemon restarts", "err", err)
		}
		signal(m.changed)
	}
}

// watch checks one pool until ctx ends.
func (m *Monitor) watch(ctx context.Context, p *Pool) {
	for failures := tolerated; ; {
		err := m.checkOnce(ctx, p)
		if ctx.Err() != nil {
			return
		}
		wait := retryEvery
		if failures++; err == nil {
			failures, wait = 0, checkEvery
		}
		if err == nil || failures > tolerated {
			m.record(p, err)
		}
		if !backoff.SleepOrWake(ctx, wait, p.recheck) {
			return
		}
	}
}

func (m *Monitor) checkOnce(ctx context.Context, p *Pool) error {
	if view, _ := m.cfg.Cluster.Latest(); view.Restored().Held() {
		return errRestoreHeld
	}
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	if p.Record.Namespace != "" && m.cfg.CheckNamespaces != nil {
		if err := m.cfg.CheckNamespaces(ctx); err != nil {
			return err
		}
	}
	return m.cfg.check(ctx, p.Client)
}

// record stores the result of a check. While a pool stays unusable for the same kind of reason, the
// first message is kept, so that the node's record does not change with each check.
func (m *Monitor) record(p *Pool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if kindOf(p.problem) == kindOf(err) {
		return
	}
	if p.problem = err; err != nil {
		m.cfg.Log.Warn("Ceph pool cannot be used, its volumes will wait until it can", "pool", p.Record.Name, "err", err)
	} else {
		m.cfg.Log.Info("Ceph pool is usable", "pool", p.Record.Name)
	}
	signal(m.changed)
}

// kindOf returns the text of the innermost error.
func kindOf(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return fmt.Sprint(err)
}
