package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/loop"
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
	pins             int           // calls of Freeze that are not released
	yield            func()        // ends the merge that has the turn; nil: none has
}

// enter waits for the turn of a logical volume. If ctx has ended, it only takes a turn that is free.
func (p *Pool) enter(ctx context.Context, name string) (u *use, leave func(), err error) {
	p.mu.Lock()
	u = cmp.Or(p.uses[name], &use{turn: make(chan struct{}, 1)})
	p.uses[name] = u
	if u.entered++; u.yield != nil && ctx.Err() == nil {
		u.yield()
	}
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
	if *which += by; u.entered+u.readers+u.writers+u.pins == 0 {
		delete(p.uses, name)
	}
	return u.readers, u.writers
}

func (p *Pool) users(name string, u *use) (readers, writers int) {
	return p.count(name, u, &u.entered, 0)
}

// isUsed reports whether this process uses a logical volume, which a guest may do besides.
func (p *Pool) isUsed(u *use) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return u.readers+u.writers+u.pins > 0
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

func (p *Pool) paths(chain []*san.Volume) (layers virt.BlockLayers) {
	for _, v := range chain {
		layers = append(layers, p.Path(v.Name))
	}
	return layers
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
				errs = append(errs, p.settle(ctx, name, u, cluster.SANWrite))
				leave()
			}
		}
		if err := cmp.Or(slices.DeleteFunc(errs, loop.Superseded)...); err != nil && err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			p.Log.Warn("failed to release a logical volume or the lock of a SAN pool, will retry", "pool", p.name, "err", err)
		}
	}
}

// settle ends the map and the hold of a logical volume that nothing uses, and otherwise gives the hold the
// mode that its users need. One that a guest may write to gets the mode top. The caller has the turn.
func (p *Pool) settle(ctx context.Context, name string, u *use, top cluster.SANMode) error {
	view, _ := p.Cluster.Latest()
	hold, held := view.SANHold(p.name, name, p.Node)
	readers, _ := p.users(name, u)
	open, err := p.mapper.IsOpen(name)
	switch {
	case err != nil:
		return err
	case !open && !p.isUsed(u) && !(held && view.SANArriving(hold)):
		if err = p.mapper.Unmap(name); err == nil && held {
			err = p.release(ctx, &cluster.ReleaseSAN{Hold: *hold})
		}
		return err
	case p.fence(view) != "", held && hold.Mode == cluster.SANRead:
		return nil
	case held && hold.Mode == cluster.SANWrite && !p.isFrozen(p.lastListing(), name):
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), openWithin)
	defer cancel()
	all, err := p.List(ctx) // A hold is missing after a quorum recovery, and exclusive after a change or a crash.
	if err != nil {
		return err
	}
	if p.isFrozen(all, name) || readers > 0 {
		top = cluster.SANRead
	}
	_, err = p.hold(ctx, name, top, 0)
	return err
}

// isFrozen reports whether a layer has another on it, and this node's guest cannot be writing to it. That
// guest may not have switched to a new layer yet, or may have merged it. If nobody has seen it do the first,
// the layer stays held for writing until Tidy has merged the two.
func (p *Pool) isFrozen(all san.Layers, name string) bool {
	if all[name] == nil {
		return false
	}
	children := all.Children()
	child := onlyChild(children, all[name])
	return len(children[name]) > 0 && (child == nil || len(children[child.Name]) > 0 || !p.mayBeOpen(name))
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
