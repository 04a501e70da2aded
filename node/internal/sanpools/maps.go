package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/internal/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	sweepEvery = time.Second
	openWithin = holdWithin + 15*time.Second

	// adoptFor keeps the maps of an earlier daemon, for which libvirt may be starting a guest.
	adoptFor = 15 * time.Second
)

// use is what this process does with one logical volume. Pool.mu guards the counts.
type use struct {
	turn             chan struct{} // has a token while the map or the hold is being changed
	entered          int           // callers that have the turn or wait for it
	readers, writers int           // calls of Open that are not released
}

// enter waits for the turn of a logical volume. If ctx has ended, it only takes a turn that is free.
func (p *Pool) enter(ctx context.Context, name string) (u *use, leave func(), err error) {
	p.mu.Lock()
	u = cmp.Or(p.uses[name], &use{turn: make(chan struct{}, 1)})
	p.uses[name] = u
	u.entered++
	p.mu.Unlock()
	leave = func() { <-u.turn; p.count(name, u, &u.entered, -1) }
	select {
	case u.turn <- struct{}{}:
		return u, leave, nil
	default:
	}
	select {
	case u.turn <- struct{}{}:
		return u, leave, nil
	case <-ctx.Done():
		p.count(name, u, &u.entered, -1)
		return nil, nil, unavailable("the logical volume %s is being changed", name)
	}
}

// count changes one of a use's counts, and returns those of its readers and writers.
func (p *Pool) count(name string, u *use, which *int, by int) (readers, writers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if *which += by; u.entered+u.readers+u.writers == 0 {
		delete(p.uses, name)
	}
	return u.readers, u.writers
}

func (p *Pool) users(name string, u *use) (readers, writers int) {
	return p.count(name, u, &u.entered, 0)
}

// Open maps a logical volume, as virt.BlockDevices describes. While it is open for reading, nothing
// writes to it on any node, unless it is a multiattach volume. A missing one is fs.ErrNotExist.
func (p *Pool) Open(ctx context.Context, name string, how virt.BlockUse) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	lun, err := p.usable(ctx)
	if err != nil {
		return nil, err
	}
	u, leave, err := p.enter(ctx, name)
	if err != nil {
		return nil, err
	}
	defer leave()
	mode, mine := cluster.SANWrite, &u.writers
	if !how.Write {
		mode, mine = cluster.SANRead, &u.readers
	}
	if err := p.checkMode(ctx, name, u, mode); err != nil {
		return nil, err
	}
	if _, err := p.hold(ctx, name, mode, holdWithin); err != nil {
		return nil, err
	}
	v, err := p.find(ctx, name)
	if err == nil {
		err = p.mapUpTo(lun, v, min(cmp.Or(how.Bytes, v.Bytes), v.Bytes))
	}
	if err != nil {
		return nil, err
	}
	p.count(name, u, mine, 1)
	return sync.OnceFunc(func() { p.count(name, u, mine, -1) }), nil
}

// checkMode refuses to mix readers and writers on this node.
func (p *Pool) checkMode(ctx context.Context, name string, u *use, mode cluster.SANMode) error {
	readers, writers := p.users(name, u)
	if mode == cluster.SANWrite && readers > 0 {
		return unavailable("the logical volume %s is being copied", name)
	}
	open, err := p.mapper.IsOpen(name)
	if err != nil || mode == cluster.SANWrite || writers == 0 && !open {
		return err
	}
	view, err := p.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	if have, ok := view.SANHold(p.name, name, p.Node); !ok || have.Mode != cluster.SANRead {
		return unavailable("a guest or an import is writing to the logical volume %s", name)
	}
	return nil
}

func (p *Pool) find(ctx context.Context, name string) (*san.Volume, error) {
	all, err := p.List(ctx)
	if err == nil && all[name] == nil {
		err = fmt.Errorf("the pool %s has no logical volume %s: %w", p.name, name, fs.ErrNotExist)
	}
	return all[name], err
}

// mapUpTo leaves a map alone that is open and has that size, because the extents of a volume that is
// held never move.
func (p *Pool) mapUpTo(lun *san.LUN, v *san.Volume, bytes int64) error {
	if bytes <= 0 || bytes > v.Allocated() {
		return fmt.Errorf("the logical volume %s has no valid tag for its size", v.Name)
	}
	if open, _ := p.mapper.IsOpen(v.Name); open {
		if size, err := san.Size(p.Path(v.Name)); err == nil && size == bytes {
			return nil
		}
	}
	return p.mapper.Map(v.Name, lun.Device, san.Cut(v.Extents, 0, bytes))
}

// sweep removes the maps that nothing uses, and then releases their holds, until ctx ends.
func (p *Pool) sweep(ctx context.Context) {
	if len(p.mapper.Names()) > 0 {
		backoff.Sleep(ctx, adoptFor)
	}
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	for logged := ""; backoff.Sleep(ctx, sweepEvery); {
		view, _ := p.Cluster.Latest()
		names, errs := p.mapper.Names(), []error(nil)
		for h := range view.SANHolds(p.name) {
			if h.Node == p.Node && h.Name == cluster.SANMetadata {
				errs = append(errs, p.releaseIdleLock(ctx, h))
			} else if h.Node == p.Node {
				names = append(names, h.Name)
			}
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if u, leave, err := p.enter(noWait, name); err == nil {
				errs = append(errs, p.settle(ctx, name, u))
				leave()
			}
		}
		if err := cmp.Or(slices.DeleteFunc(errs, loop.Superseded)...); err != nil && err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			p.Log.Warn("failed to release a logical volume or the lock of a SAN pool, will retry", "pool", p.name, "err", err)
		}
	}
}

// settle ends the map and the hold of a logical volume that nothing uses. The caller has its turn.
func (p *Pool) settle(ctx context.Context, name string, u *use) error {
	view, _ := p.Cluster.Latest()
	hold, held := view.SANHold(p.name, name, p.Node)
	if readers, writers := p.users(name, u); readers+writers > 0 || held && view.SANArriving(hold) {
		return nil
	}
	open, err := p.mapper.IsOpen(name)
	switch {
	case err != nil:
	case !open:
		if err = p.mapper.Unmap(name); err == nil && held {
			err = p.release(ctx, &cluster.ReleaseSAN{Hold: *hold})
		}
	case p.fence(view) == "" && (!held || hold.Mode == cluster.SANAlone): // after a crash, or a quorum recovery
		ctx, cancel := context.WithTimeout(ctx, releaseWithin)
		defer cancel()
		_, err = p.hold(ctx, name, cluster.SANWrite, 0)
	}
	return err
}

// CheckIdle returns an error while anything that this node has begun may still write to the LUN.
func (p *Pool) CheckIdle() error {
	p.mu.Lock()
	busy := len(p.uses) + len(p.metadata)
	p.mu.Unlock()
	if names := p.mapper.Names(); len(names) > 0 {
		return fmt.Errorf("the logical volume %s is still open", names[0])
	} else if busy > 0 {
		return errors.New("an operation on the pool has not ended")
	}
	guard, err := p.guard("lvm")
	if err == nil {
		guard.Close()
	}
	return err
}
