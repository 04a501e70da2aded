package shareddir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/simhost"
	"github.com/kilonova/kilonova/virt/volume"
)

const (
	checkEvery = 2 * time.Second
	hungAfter  = 10 * time.Second // without an answer from the file system

	// retryEvery is the pause after a check that the cluster did not answer.
	retryEvery = 250 * time.Millisecond

	// firstCheckWithin is how long Status waits for the first result, so that a healthy node's
	// first inventory already has the directory.
	firstCheckWithin = 3 * time.Second
)

// Cluster is the replicated state as the monitor uses it.
type Cluster interface {
	// Local returns this node's newest view.
	Local() *cluster.View

	// Read returns a view that includes every write acknowledged before the call.
	Read(ctx context.Context) (*cluster.View, error)

	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)
}

// Config holds the dependencies of a Monitor.
type Config struct {
	Dir     string // "": the node has no shared directory
	Store   *volume.Store
	Cluster Cluster
	Log     *slog.Logger

	// AllowLocal lets any directory become the cluster's first, as simulated hosts on one machine need.
	AllowLocal bool

	pool        cluster.PoolDirectory                            // zero for the built-in shared directory
	remembered  string                                           // the file with the pool's last stamp; empty if it has none
	outdated    func(ctx context.Context, since time.Time) error // see PoolsConfig
	every, hung time.Duration                                    // Tests shorten checkEvery and hungAfter.
}

// exclusive reports whether no other node uses the directory.
func (c *Config) exclusive() bool { return c.pool.Node != "" }

// noun is what messages call the directory.
func (c *Config) noun() string {
	if c.pool.ID != "" {
		return "directory"
	}
	return "shared directory"
}

// Status is the result of the last check.
type Status struct {
	Known   bool // false until the first check has ended or timed out
	Usable  bool
	Trouble string // why a configured directory is not usable
}

// Monitor checks one directory. Its methods are safe for concurrent use.
type Monitor struct {
	cfg     Config
	known   chan struct{} // closed when there is a first result
	changed chan struct{}

	stamps sync.Mutex // held while the remembered stamp is replaced

	mu       sync.Mutex
	status   Status
	measured measurement
}

// New returns a Monitor. The caller calls Run.
func New(c Config) *Monitor {
	c.every, c.hung = cmp.Or(c.every, checkEvery), cmp.Or(c.hung, hungAfter)
	m := &Monitor{cfg: c, known: make(chan struct{}), changed: make(chan struct{}, 1)}
	if c.Dir == "" {
		m.status.Known = true
		close(m.known)
	}
	return m
}

// Changed receives a value after the status has changed.
func (m *Monitor) Changed() <-chan struct{} { return m.changed }

// Status returns the result of the last check. Before the first one it waits for a few seconds.
func (m *Monitor) Status(ctx context.Context) Status {
	ctx, cancel := context.WithTimeout(ctx, firstCheckWithin)
	defer cancel()
	select {
	case <-m.known:
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.status
}

// Run checks the directory until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	if m.cfg.Dir == "" {
		return
	}
	// A view that is behind may lack the shared directory's ID, and would accept any marked directory.
	for m.cfg.pool.ID == "" {
		if _, err := m.cfg.Cluster.Read(ctx); err == nil {
			break
		}
		if !backoff.Sleep(ctx, retryEvery) {
			return
		}
	}
	if m.cfg.remembered != "" {
		var stamps sync.WaitGroup
		defer stamps.Wait()
		stamps.Go(func() { m.keepStamp(ctx) })
	}
	prepared := false
	for {
		wait := m.cfg.every
		id, err := m.check(ctx, prepared)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errUndecided):
			m.cfg.Log.Debug("check of the shared directory has no result, will retry", "err", err)
			wait = retryEvery
		default:
			m.publish(id, err)
		}
		prepared = err == nil
		if !backoff.Sleep(ctx, wait) {
			return
		}
	}
}

// errUndecided means that a check says nothing about the directory, because the cluster did not
// answer or its record has just changed.
var errUndecided = errors.New("the check was not completed")

// publish stores a result and logs a change.
func (m *Monitor) publish(id string, trouble error) {
	m.cfg.Store.SetShareState(id, trouble)
	now := Status{Known: true, Usable: trouble == nil}
	if trouble != nil {
		now.Trouble = trouble.Error()
	}
	m.mu.Lock()
	before := m.status
	m.status = now
	m.mu.Unlock()
	switch {
	case now == before:
		return
	case trouble != nil && m.cfg.pool.ID != "":
		m.cfg.Log.Error("a pool's directory is unusable, its disks are unavailable on this node until it is fixed", "err", trouble)
	case trouble != nil:
		m.cfg.Log.Error("the shared directory is unusable, shared volumes are unavailable on this node until it is fixed", "err", trouble)
	case before.Known:
		m.cfg.Log.Info("the " + m.cfg.noun() + " is usable again")
	}
	if !before.Known {
		close(m.known)
	}
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// callGrace is how long after its start a call to the file system is waited for by a Monitor that stops.
const callGrace = 3 * time.Second

// watch runs f, which uses the file system, and publishes that the directory hangs if f takes too
// long. It goes on waiting then, because another attempt would only block another thread. But once
// the directory is unmounted or mounted again, f may never return, and is abandoned.
func (m *Monitor) watch(ctx context.Context, f func() error) error {
	mounts, began := m.cfg.Store.ShareMounts(), time.Now()
	done := make(chan error, 1)
	go func() {
		if machine := simhost.From(ctx); machine != nil {
			machine.AwaitDirectory(m.cfg.Dir)
		}
		done <- f()
	}()
	timer := time.NewTimer(m.cfg.hung)
	defer timer.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			select { // Unless the directory hangs, nothing is written to it after Run has returned.
			case <-done:
			case <-time.After(callGrace - time.Since(began)):
			}
			return ctx.Err()
		case <-timer.C:
		}
		hung := fmt.Errorf("the %s %s hangs: its file system has not answered for more than %s", m.cfg.noun(), m.cfg.Dir, m.cfg.hung)
		m.publish("", hung)
		if m.cfg.Store.ShareMounts() != mounts {
			return hung
		}
		timer.Reset(m.cfg.every)
	}
}
