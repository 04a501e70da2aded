package sanpools

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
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

// alone calls do while no other node can use a logical volume.
func (p *Pool) alone(ctx context.Context, name string, patience time.Duration, do func(*san.LUN, *use) error) error {
	lun, err := p.usable(ctx)
	if err != nil {
		return err
	}
	u, leave, err := p.enter(ctx, name)
	if err != nil {
		return err
	}
	defer leave()
	view, _ := p.Cluster.Latest()
	before, held := view.SANHold(p.name, name, p.Node)
	if _, err := p.hold(ctx, name, cluster.SANAlone, patience); err != nil {
		return err
	}
	err = do(lun, u)
	readers, writers := p.users(name, u)
	if open, _ := p.mapper.IsOpen(name); held && before.Mode != cluster.SANAlone && (open || readers+writers > 0) {
		_, _ = p.hold(ctx, name, before.Mode, 0) // The sweep repeats these two.
	} else {
		_ = p.settle(ctx, name, u)
	}
	return p.explain(err)
}

// explain says what a failure means. One of the paths to the array is temporary.
func (p *Pool) explain(err error) error {
	switch {
	case errors.Is(err, san.ErrNoSpace):
		return cluster.Errorf(cluster.NoRoom, "The pool %s has too little free space.", p.name)
	case errors.Is(err, unix.ENOSPC):
		return cluster.Errorf(cluster.NoRoom, "The array behind the pool %s is full.", p.name)
	case errors.Is(err, unix.EIO), errors.Is(err, unix.EBADE), errors.Is(err, unix.ENOLINK):
		return unavailable("the LUN of the pool %s does not take writes: %v", p.name, err)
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
		return p.withLock(ctx, lun, false, func(g san.Group) error {
			err := confirm(ctx)
			if err != nil {
				return err
			}
			if err = g.Rename(ctx, temp, name); err != nil {
				if _, missing := p.find(ctx, name); missing == nil {
					return fs.ErrExist
				}
			}
			return err
		})
	})
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
		defer cancel()
		if err := p.erase(ctx, temp, 0); err != nil {
			p.Log.Warn("failed to remove temporary logical volume, will retry with its volume's next task", "pool", p.name, "name", temp, "err", err)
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

// Grow extends a logical volume, and its map on this node. size gets the path and the present size, and
// returns the least new one. The added part is zeroed before any node can map it.
func (p *Pool) Grow(ctx context.Context, name string, confirm Confirm, size func(path string, have int64) (int64, error)) error {
	return p.alone(ctx, name, holdWithin, func(lun *san.LUN, _ *use) error {
		v, err := p.find(ctx, name)
		if err == nil {
			err = p.mapUpTo(lun, v, v.Bytes)
		}
		if err != nil {
			return err
		}
		bytes, err := size(p.Path(name), v.Bytes)
		if bytes = san.RoundUp(bytes); err != nil || bytes <= v.Bytes {
			return err
		}
		err = p.withLock(ctx, lun, false, func(g san.Group) error {
			if err := confirm(ctx); err != nil {
				return err
			}
			return g.Extend(ctx, v, bytes)
		})
		if err == nil {
			v, err = p.find(ctx, name)
		}
		if err == nil {
			err = zero(ctx, lun, v, v.Bytes, bytes)
		}
		if err == nil {
			err = p.withLock(ctx, lun, false, func(g san.Group) error { return g.SetSize(ctx, v, bytes) })
		}
		if err != nil {
			return err
		}
		return p.mapUpTo(lun, v, bytes)
	})
}

// IsOpen reports whether a process of this node has a logical volume open.
func (p *Pool) IsOpen(name string) bool {
	open, _ := p.mapper.IsOpen(name) // Without a device mapper, none has.
	return open
}

// Remove deletes a logical volume once no node has it mapped. It loses its name before its data.
func (p *Pool) Remove(ctx context.Context, name string, confirm Confirm) error {
	if strings.Contains(name, TemporaryInfix) {
		if err := confirm(ctx); err != nil {
			return err
		}
		return p.erase(ctx, name, 0)
	}
	trash := temporary(name)
	err := p.unused(ctx, name, holdWithin, func(lun *san.LUN, _ *san.Volume) error {
		return p.withLock(ctx, lun, false, func(g san.Group) error {
			if err := confirm(ctx); err != nil {
				return err
			}
			return g.Rename(ctx, name, trash)
		})
	})
	if err != nil {
		return err
	}
	return p.erase(ctx, trash, holdWithin)
}

func (p *Pool) erase(ctx context.Context, name string, patience time.Duration) error {
	return p.unused(ctx, name, patience, func(lun *san.LUN, v *san.Volume) error {
		_ = san.Discard(ctx, lun.Device, v.Extents) // Only a thin array accepts it.
		return p.withLock(ctx, lun, false, func(g san.Group) error { return g.Remove(ctx, name) })
	})
}

// unused is alone for a logical volume that this node does not use either. It skips a missing one.
func (p *Pool) unused(ctx context.Context, name string, patience time.Duration, do func(*san.LUN, *san.Volume) error) error {
	return p.alone(ctx, name, patience, func(lun *san.LUN, u *use) error {
		if readers, writers := p.users(name, u); readers+writers > 0 || p.mapper.Unmap(name) != nil {
			return unavailable("the logical volume %s is still open on this node", name)
		}
		v, err := p.find(ctx, name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return do(lun, v)
	})
}
