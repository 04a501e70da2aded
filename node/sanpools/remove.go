package sanpools

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/san"
)

// Remove deletes a volume or a snapshot. Its name goes first. A top layer that nothing else needs is then
// erased, once no node has it mapped. Tidy erases or merges the layers under it.
func (p *Pool) Remove(ctx context.Context, name string, confirm Confirm) error {
	all, err := p.List(ctx)
	top := all.Top(name)
	if err != nil || top == nil {
		return err
	}
	if strings.Contains(name, TemporaryInfix) { // Its node may still fill it.
		if err := confirm(ctx); err != nil {
			return err
		}
		return p.erase(ctx, name, 0)
	}
	if len(top.Names) > 1 || len(all.Children()[top.Name]) > 0 {
		return p.unname(ctx, name, top.Name, confirm)
	}
	return p.unused(ctx, top.Name, holdWithin, func(lun *san.LUN) error {
		if err := p.unname(ctx, name, top.Name, confirm); err != nil {
			return err
		}
		return p.eraseGarbage(ctx, lun, top.Name)
	})
}

// unname takes a name from the lowest layer first, so that it never stands for other content.
func (p *Pool) unname(ctx context.Context, name, top string, confirm Confirm) error {
	return p.changeRoles(ctx, confirm, func(all san.Layers, set func(*san.Volume, san.Role) error) error {
		if now := all.Top(name); now != nil && now.Name != top {
			return unavailable("the layers of %s have just changed", name)
		}
		for _, v := range all.With(name) {
			r := v.Role
			r.Names = slices.DeleteFunc(slices.Clone(r.Names), func(n string) bool { return n == name })
			if err := set(v, r); err != nil {
				return err
			}
		}
		return nil
	})
}

func isGarbage(children map[string][]*san.Volume, v *san.Volume) bool {
	return len(children[v.Name]) == 0 && (len(v.Names) == 0 || strings.Contains(v.Name, TemporaryInfix))
}

// erase frees a logical volume if it is garbage.
func (p *Pool) erase(ctx context.Context, name string, patience time.Duration) error {
	return p.unused(ctx, name, patience, func(lun *san.LUN) error { return p.eraseGarbage(ctx, lun, name) })
}

func (p *Pool) eraseGarbage(ctx context.Context, lun *san.LUN, name string) error {
	all, err := p.List(ctx)
	if err != nil || all[name] == nil || !isGarbage(all.Children(), all[name]) {
		return err
	}
	if all[name].Merged {
		err = p.changeRoles(ctx, always, func(all san.Layers, set func(*san.Volume, san.Role) error) (err error) {
			for _, v := range all {
				if err == nil && v.TaggedParent() == name {
					err = set(v, v.Role)
				}
			}
			return err
		})
	}
	if err != nil || p.stillRead(name) != nil { // Tidy comes back to it.
		return err
	}
	_ = san.Discard(ctx, lun.Device, all[name].Extents) // Only a thin array accepts it.
	return p.change(ctx, lun, always, func(g san.Group) error { return g.Remove(ctx, name) })
}

// stillRead returns an error while a guest on a fenced host may read a logical volume, which a reservation
// does not prevent. Other data must not get there.
func (p *Pool) stillRead(name string) error {
	view, _ := p.Cluster.Latest()
	if reader := view.SANReader(p.name, name); reader != "" {
		return fmt.Errorf("the fenced host %s may still read it, until it returns or is confirmed dead", reader)
	}
	return nil
}

// unused is alone for a logical volume that this node does not use either.
func (p *Pool) unused(ctx context.Context, name string, patience time.Duration, do func(*san.LUN) error) error {
	return p.alone(ctx, name, patience, func(lun *san.LUN, u *use) error {
		if p.isUsed(u) || p.mapper.Unmap(name) != nil {
			return unavailable("the logical volume %s is still open on this node", name)
		}
		return do(lun)
	})
}
