package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
)

const (
	checkEvery   = 5 * time.Second
	measureEvery = 30 * time.Second
	scanEvery    = time.Minute // for a LUN that is missing

	// hungAfter outlasts the time in which iSCSI and multipath notice a dead path with their defaults.
	hungAfter = 30 * time.Second

	listAttempts = 3
)

// Pool is one SAN pool on this node.
type Pool struct {
	*Config
	all      *Pools
	name     string
	lun      cluster.PoolLUN // its Formatted and NoFence are out of date
	mapper   Mapper
	metadata chan struct{} // has a token while this process takes or has the lock
	checking chan struct{} // has a token during a check, and while a proof changes this node's key
	checked  chan struct{} // closed after the first check

	mu     sync.Mutex
	uses   map[string]*use // by the name of a logical volume
	health health
	latest san.Layers // from a recent listing
	stuck  string     // why Tidy has failed
	failed time.Time  // when a guest's request has last failed

	// Owned by the check that is under way.
	scanned, probed, limited time.Time
	probedPaths              []san.Path
	queueing                 string // why requests may wait for ever
}

// health is the result of the latest check.
type health struct {
	known            bool
	problem, warning string // With a problem, the pool is not usable, and there is no warning.
	lun              *san.LUN
	space            san.Contents // without volumes
	measured         time.Time
	patience         time.Time // until when the problem may be over soon
}

func newPool(all *Pools, record *cluster.StoragePool) *Pool {
	p := &Pool{Config: &all.cfg, all: all, name: record.Name, lun: record.LUN,
		metadata: make(chan struct{}, 1), checking: make(chan struct{}, 1), checked: make(chan struct{}), uses: map[string]*use{}}
	p.mapper = p.Host.Mapper(p.name, p.group("").Name()+"-")
	return p
}

// Name returns the pool's name.
func (p *Pool) Name() string { return p.name }

// Path returns where a logical volume appears while it is open.
func (p *Pool) Path(name string) string { return p.mapper.Path(name) }

// ScratchDir returns a directory of this node for the pool's temporary files.
func (p *Pool) ScratchDir() string { return filepath.Join(p.Dir, p.lun.ID) }

func (p *Pool) group(device string) san.Group {
	return san.Group{Device: device, ID: p.lun.ID, Cluster: p.ClusterID}
}

func (p *Pool) guard(name string) (san.Guard, error) {
	if err := os.MkdirAll(p.ScratchDir(), 0o700); err != nil {
		return san.Guard{}, err
	}
	return san.OpenGuard(filepath.Join(p.ScratchDir(), name+".lock"))
}

func (p *Pool) lastHealth() health {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.health
}

func (p *Pool) lastListing() san.Layers {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest
}

// usable returns the LUN, unless the latest check has found a problem. It gives a failed registration, as
// after a path has returned, some time for its next attempts.
func (p *Pool) usable(ctx context.Context) (*san.LUN, error) {
	select {
	case <-p.checked:
	case <-ctx.Done():
		return nil, unavailable("the pool %s has not been checked yet", p.name)
	}
	h := p.lastHealth()
	for time.Now().Before(h.patience) && backoff.Sleep(ctx, 100*time.Millisecond) {
		h = p.lastHealth()
	}
	if h.problem != "" {
		return nil, unavailable("the pool %s cannot be used: %s", p.name, h.problem)
	}
	return h.lun, nil
}

// List reads the pool's logical volumes from the LUN.
func (p *Pool) List(ctx context.Context) (san.Layers, error) {
	lun, err := p.usable(ctx)
	if err != nil {
		return nil, err
	}
	contents, err := p.read(ctx, lun)
	if err != nil {
		return nil, unavailable("read the pool %s: %v", p.name, err)
	}
	return contents.Volumes, nil
}

// read repeats a listing, because one fails if another node changes the metadata meanwhile.
func (p *Pool) read(ctx context.Context, lun *san.LUN) (san.Contents, error) {
	var contents san.Contents
	err := abandon.On(ctx, func() (err error) {
		for attempt := 1; ; attempt++ {
			if contents, err = p.group(lun.Device).List(ctx); err == nil || attempt == listAttempts || !backoff.Sleep(ctx, 200*time.Millisecond) {
				return err
			}
		}
	})
	if err != nil {
		return san.Contents{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latest = contents.Volumes
	p.health.space, p.health.measured = san.Contents{Bytes: contents.Bytes, FreeBytes: contents.FreeBytes}, time.Now()
	return contents, nil
}

// monitor checks the pool until ctx ends. It has one check at a time, also if that hangs.
func (p *Pool) monitor(ctx context.Context) {
	for ctx.Err() == nil {
		done := make(chan health, 1)
		p.awaitProof(ctx)
		go func() { defer p.holdChecks()(); done <- p.check(ctx) }()
		var h health
		for !h.known {
			select {
			case h = <-done:
				p.publish(ctx, h)
			case <-time.After(hungAfter):
				p.publish(ctx, health{known: true, problem: "the LUN does not answer", lun: p.lastHealth().lun})
			case <-ctx.Done():
				return
			}
		}
		if h.problem == "" {
			backoff.Sleep(ctx, checkEvery)
		} else {
			backoff.Sleep(ctx, checkEvery/5)
		}
	}
}

// awaitProof keeps the time of a proof from counting as that of a check, unless the proof hangs.
func (p *Pool) awaitProof(ctx context.Context) {
	select {
	case p.checking <- struct{}{}:
		<-p.checking
	case <-time.After(stepWithin):
	case <-ctx.Done():
	}
}

func (p *Pool) publish(ctx context.Context, h health) {
	p.mu.Lock()
	was := p.health
	h.space, h.measured = was.space, was.measured
	p.health = h
	p.mu.Unlock()
	if !was.known {
		close(p.checked)
	}
	if !was.known || was.problem != h.problem || was.warning != h.warning {
		p.all.announce()
	}
	status := cluster.PoolStatus{Pool: p.name, Problem: h.problem,
		CapacityBytes: h.space.Bytes, UsedBytes: h.space.Bytes - h.space.FreeBytes, FreeBytes: h.space.FreeBytes}
	if h.lun != nil {
		status.Paths = pathsOf(h.lun)
	}
	p.Report(ctx, status)
}

func pathsOf(l *san.LUN) (paths []cluster.PoolPath) {
	for _, path := range l.Paths[:min(len(l.Paths), cluster.MaxPoolPaths)] {
		paths = append(paths, cluster.PoolPath(path))
	}
	return paths
}

func (p *Pool) check(ctx context.Context) health {
	lun, err := p.Host.Open(ctx, p.lun.WWID)
	if errors.Is(err, san.ErrNoLUN) && time.Since(p.scanned) > scanEvery {
		p.scanned = time.Now()
		p.Host.Scan()
		lun, err = p.Host.Open(ctx, p.lun.WWID)
	}
	h := health{known: true, lun: lun}
	if err == nil {
		err = p.resume(lun)
	}
	if err == nil {
		p.limitQueueing(ctx, lun)
		h.warning, err = p.checkLUN(ctx, lun)
	}
	if err != nil {
		h.problem, h.warning = err.Error(), ""
	}
	if errors.Is(err, errRegister) {
		if h.patience = p.lastHealth().patience; h.patience.IsZero() {
			h.patience = time.Now().Add(registerWithin)
		}
	}
	return h
}

// limitQueueing runs before the LUN is read, because that read may be the one that would wait for ever.
func (p *Pool) limitQueueing(ctx context.Context, lun *san.LUN) {
	if time.Since(p.limited) < probeEvery {
		return
	}
	p.limited, p.queueing = time.Now(), ""
	ctx, cancel := context.WithTimeout(ctx, hungAfter/2)
	defer cancel()
	if err := p.Host.LimitQueueing(ctx, lun); err != nil {
		p.queueing = "guests may hang instead of pausing if it loses all paths: " + err.Error()
	}
}

func (p *Pool) checkLUN(ctx context.Context, lun *san.LUN) (warning string, err error) {
	var down []string
	for _, path := range lun.Paths {
		if !path.Up {
			down = append(down, cmp.Or(path.Via, path.Device))
		}
	}
	if len(down) == len(lun.Paths) {
		return "", san.ErrNoPath
	}
	view, _ := p.Cluster.Latest()
	record, exists := view.StoragePool(p.name)
	formatted := !exists || record.LUN.Formatted
	label, err := san.Label(lun.Device)
	if err != nil {
		return "", fmt.Errorf("the LUN cannot be read: %w", err)
	}
	if formatted && label != p.group("").Label() {
		return "", errors.New("the LUN no longer has the pool's volume group")
	}
	if warning, err = p.keepKey(ctx, lun); err == nil && !formatted {
		err = p.format(ctx, lun)
	}
	if err == nil && time.Since(p.lastHealth().measured) > measureEvery {
		err = p.measure(ctx, lun)
	}
	p.mu.Lock()
	warning = cmp.Or(warning, p.stuck, p.queueing)
	p.mu.Unlock()
	warning = cmp.Or(p.reportPausedGuests(ctx), warning)
	if len(down) > 0 {
		warning = fmt.Sprintf("%d of its %d paths are down (%s)", len(down), len(lun.Paths), strings.Join(slices.Compact(down), ", "))
	}
	return warning, err
}

// measure reads the space, and notices a LUN that was extended while this node did not see it.
func (p *Pool) measure(ctx context.Context, lun *san.LUN) error {
	contents, err := p.read(ctx, lun)
	if size, _ := san.Size(lun.Device); err == nil && size < contents.Bytes {
		err = p.Host.Resize(ctx, lun)
	}
	return err
}

// format creates the volume group, unless another node has.
func (p *Pool) format(ctx context.Context, lun *san.LUN) error {
	return p.withLock(ctx, lun, true, func(g san.Group) error {
		view, err := p.Cluster.Read(ctx)
		if err != nil {
			return err
		}
		if record, ok := view.StoragePool(p.name); !ok || record.LUN.Formatted || record.LUN.ID != p.lun.ID {
			return nil
		}
		return g.Format(ctx, p.name, p.lun.WWID)
	})
}

// leave takes this node's key off the LUN of a pool that was removed.
func (p *Pool) leave(ctx context.Context) {
	err := abandon.On(ctx, func() error {
		for _, name := range p.mapper.Names() {
			_ = p.mapper.Unmap(name) // The pool was empty, so no process has one open.
		}
		lun := p.lastHealth().lun
		if lun == nil {
			return nil
		}
		array := p.Host.Reservations(lun, san.Guard{})
		if _, err := array.Keys(ctx); errors.Is(err, san.ErrNoReservations) {
			return nil
		}
		return array.Unregister(ctx)
	})
	if err = errors.Join(err, p.Host.Forget(p.lun.WWID), os.RemoveAll(p.ScratchDir())); err != nil {
		p.Log.Warn("failed to unregister from the LUN of a removed pool, leaving the key there", "pool", p.name, "err", err)
	}
	p.all.mu.Lock()
	defer p.all.mu.Unlock()
	delete(p.all.pools, p.lun.ID)
}
