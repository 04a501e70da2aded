package sanpools

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// TemporaryInfix follows the name of a logical volume that is being filled or removed.
	TemporaryInfix = ".tmp-"

	cleanupWithin = time.Minute
)

// Confirm is called under the lock, just before a change becomes visible. Its error prevents that.
type Confirm func(context.Context) error

func temporary(name string) string { return name + TemporaryInfix + strings.ToLower(rand.Text()[:8]) }

// seize keeps all other nodes, and this node's other callers, from a logical volume until leave is called.
// With no patience, it waits for neither.
func (p *Pool) seize(ctx context.Context, name string, patience time.Duration) (s *seized, err error) {
	s = &seized{}
	if s.lun, err = p.usable(ctx); err != nil {
		return s, err
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	if patience == 0 {
		cancel()
	}
	u, leave, err := p.enter(waiting, name)
	if err != nil {
		return s, err
	}
	view, _ := p.Cluster.Latest()
	s.use, s.before = u, cluster.SANWrite
	if had, held := view.SANHold(p.name, name, p.Node); held && had.Mode == cluster.SANRead {
		s.before = had.Mode
	}
	if _, err := p.hold(ctx, name, cluster.SANAlone, patience); err != nil {
		leave()
		return s, err
	}
	s.leave = sync.OnceFunc(func() {
		defer leave()
		p.setYield(u, nil)
		_ = p.settle(ctx, name, u, s.before) // The sweep repeats that.
	})
	return s, nil
}

// seized is a logical volume that only its caller can use.
type seized struct {
	lun    *san.LUN
	use    *use
	before cluster.SANMode // in which it is used, if at all
	leave  func()
}

func (p *Pool) setYield(u *use, yield func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	u.yield = yield
}

// alone calls do while no other node can use a logical volume.
func (p *Pool) alone(ctx context.Context, name string, patience time.Duration, do func(*san.LUN, *use) error) error {
	s, err := p.seize(ctx, name, patience)
	if err != nil {
		return err
	}
	defer s.leave()
	return p.explain(do(s.lun, s.use))
}

// seizeTop is seize for the top layer of a volume. It returns the layers as they are under that hold.
func (p *Pool) seizeTop(ctx context.Context, name string) (s *seized, all san.Layers, top *san.Volume, err error) {
	if all, err = p.List(ctx); err != nil {
		return s, nil, nil, err
	}
	for {
		if top, err = p.topOf(all, name); err == nil {
			s, err = p.seize(ctx, top.Name, holdWithin)
		}
		if err != nil {
			return s, nil, nil, err
		}
		if all, err = p.List(ctx); err == nil && all[top.Name] != nil && all.Top(name) == all[top.Name] {
			return s, all, all[top.Name], nil
		}
		if s.leave(); err != nil {
			return s, nil, nil, err
		}
	}
}

// change is withLock for one command that confirm can prevent.
func (p *Pool) change(ctx context.Context, lun *san.LUN, confirm Confirm, do func(san.Group) error) error {
	return p.withLock(ctx, lun, false, func(g san.Group) error {
		if err := confirm(ctx); err != nil {
			return err
		}
		return do(g)
	})
}

func always(context.Context) error { return nil }

// explain says what a failure means. One of the paths to the array is temporary.
func (p *Pool) explain(err error) error {
	switch {
	case errors.Is(err, san.ErrNoSpace):
		return cluster.Errorf(cluster.NoRoom, "The pool %s has too little free space.", p.name)
	case errors.Is(err, unix.ENOSPC):
		return cluster.Errorf(cluster.NoRoom, "The array behind the pool %s is full.", p.name)
	case errors.Is(err, unix.EIO), errors.Is(err, unix.EBADE), errors.Is(err, unix.ENOLINK):
		return unavailable("the LUN of the pool %s does not take writes, because its paths are down or its array is full: %v", p.name, err)
	}
	return err
}

func zero(ctx context.Context, lun *san.LUN, v *san.Volume, from, to int64) error {
	const step = 1 << 30 // Without the array's help, zeroing takes as long as a copy.
	for at := from; at < to; at += step {
		if err := errors.Join(san.Zero(ctx, lun.Device, san.Cut(v.Extents, at, min(at+step, to))), disk.ReportActivity(ctx, to)); err != nil {
			return fmt.Errorf("zero the logical volume %s: %w", v.Name, err)
		}
	}
	return nil
}

// Produce has fill write a logical volume under a temporary name, and renames it when it is complete.
// fill first calls create, after which the path reads as zeros. If the name is taken, the error is
// fs.ErrExist.
func (p *Pool) Produce(ctx context.Context, name string, confirm Confirm, fill func(path string, create func(bytes int64) error) error) error {
	temp := temporary(name)
	err := p.alone(ctx, temp, holdWithin, func(lun *san.LUN, _ *use) error {
		err := fill(p.Path(temp), func(bytes int64) error { return p.allocate(ctx, lun, temp, san.RoundUp(bytes)) })
		if err == nil {
			err = p.mapper.Unmap(temp)
		}
		if err != nil {
			return err
		}
		return p.change(ctx, lun, confirm, func(g san.Group) error {
			err := g.Rename(ctx, temp, name)
			if err == nil {
				return nil
			}
			switch all, _ := p.List(ctx); {
			case all.Top(name) != nil:
				return fs.ErrExist
			case all[name] != nil:
				return unavailable("an earlier logical volume %s is still being removed", name)
			}
			return err
		})
	})
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
		defer cancel()
		if err := p.erase(ctx, temp, 0); err != nil {
			p.Log.Warn("failed to remove temporary logical volume, will retry", "pool", p.name, "name", temp, "err", err)
		}
	}
	return err
}

func (p *Pool) allocate(ctx context.Context, lun *san.LUN, name string, bytes int64) error {
	if err := p.withLock(ctx, lun, false, func(g san.Group) error { return g.Create(ctx, name, bytes) }); err != nil {
		return err
	}
	v, err := p.find(ctx, name)
	if err == nil {
		err = zero(ctx, lun, v, 0, bytes)
	}
	if err != nil {
		return err
	}
	return p.mapUpTo(lun, v, bytes)
}

// ErrGuestMustGrow means that a layer has room for its new size, but that only its guest can change it.
var ErrGuestMustGrow = unavailable("the guest has not yet extended the volume's top layer")

// Grow extends a volume, and its map on this node. size gets the path and the present size, and returns
// the least new one.
func (p *Pool) Grow(ctx context.Context, name string, confirm Confirm, size func(path string, have int64) (int64, error)) error {
	s, _, top, err := p.seizeTop(ctx, name)
	if err != nil {
		return err
	}
	defer s.leave()
	if top.Parent != "" { // This fails if the guest still writes to the parent.
		_, release, err := p.openLayer(ctx, top.Parent)
		if err != nil {
			return err
		}
		defer release()
	}
	bytes, err := int64(0), p.mapUpTo(s.lun, top, top.Bytes)
	if err == nil {
		bytes, err = size(p.Path(top.Name), top.Size())
	}
	if err == nil {
		err = p.extend(ctx, s.lun, top, san.RoundUp(bytes), confirm)
	}
	if err != nil || top.Parent == "" {
		return p.explain(err)
	}
	switch have, _, err := disk.Inspect(p.Path(top.Name)); {
	case err != nil || have >= bytes:
		return p.explain(err)
	case p.mayBeOpen(top.Name):
		return ErrGuestMustGrow
	}
	return disk.GrowLayer(ctx, p.Path(top.Name), san.RoundUp(bytes))
}

// extend gives a seized logical volume room for a guest's size. The added part of a raw one is zeroed
// before any node can map it.
func (p *Pool) extend(ctx context.Context, lun *san.LUN, v *san.Volume, size int64, confirm Confirm) error {
	if size <= v.Size() {
		return nil
	}
	bytes := size
	if v.Parent != "" {
		bytes = san.RoundUp(disk.LayerBytes(size))
	}
	err := p.change(ctx, lun, confirm, func(g san.Group) error { return g.Extend(ctx, v, bytes) })
	if err == nil {
		v, err = p.find(ctx, v.Name)
	}
	if err == nil && v.Parent == "" {
		err = zero(ctx, lun, v, v.Bytes, bytes)
	}
	if err == nil {
		err = p.change(ctx, lun, always, func(g san.Group) error { return g.SetSize(ctx, v, bytes, size) })
	}
	if err != nil {
		return err
	}
	return p.mapUpTo(lun, v, bytes)
}

// mayBeOpen is like IsOpen, but is also true if the device mapper does not answer.
func (p *Pool) mayBeOpen(name string) bool {
	open, err := p.mapper.IsOpen(name)
	return open || err != nil
}

// IsOpen reports whether a process of this node is known to have a logical volume open.
func (p *Pool) IsOpen(name string) bool {
	open, _ := p.mapper.IsOpen(name) // Without a device mapper, none has.
	return open
}
