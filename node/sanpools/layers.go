package sanpools

import (
	"context"
	"crypto/rand"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// maxLayers is the most that a volume has.
const maxLayers = 32

// ErrNoLayer means that only a copy can keep the content, because it has maxLayers or is being read.
var ErrNoLayer = errors.New("the volume cannot get another layer")

// Frozen is a volume that has got a new, empty top layer. That shows whatever its parent has, so the
// volume is whole on any node, whether or not its guest has switched to it yet.
type Frozen struct {
	Content virt.BlockLayers // what no longer changes after Finish

	// Switch names the new layer if a guest of this node writes to the volume.
	// The caller calls Finish only after that switch.
	Switch *virt.Layer

	pool    *Pool
	top     *seized
	leave   []func()
	release func()
}

// Freeze keeps the content of a volume in a time that does not depend on its size. After a success the
// caller calls Release, and until Finish no guest can start with the volume.
func (p *Pool) Freeze(ctx context.Context, name string, confirm Confirm) (*Frozen, error) {
	s, all, top, err := p.seizeTop(ctx, name)
	if err != nil {
		return nil, err
	}
	f := &Frozen{pool: p, top: s, leave: []func(){s.leave}, release: func() {}}
	if err := f.freeze(ctx, s, name, all.Chain(top), confirm); err != nil {
		f.Release()
		return nil, p.explain(err)
	}
	return f, nil
}

func (f *Frozen) freeze(ctx context.Context, s *seized, name string, chain []*san.Volume, confirm Confirm) (err error) {
	if chain == nil || len(chain) >= maxLayers {
		return ErrNoLayer
	}
	p, top := f.pool, chain[0]
	readers, writers := p.users(top.Name, s.use)
	open, err := p.mapper.IsOpen(top.Name)
	switch {
	case err != nil:
		return unavailable("it is unknown whether the logical volume %s is open: %v", top.Name, err)
	case writers > 0:
		return unavailable("a guest or an import is opening the logical volume %s", top.Name)
	case readers > 0, open && s.before == cluster.SANRead:
		return ErrNoLayer
	}
	f.Content = p.paths(chain[:1])
	if top.Parent != "" {
		under, release, err := p.openLayer(ctx, top.Parent)
		if err != nil {
			return err
		}
		f.Content, f.release = append(f.Content, under...), release
	}
	if err := p.mapUpTo(s.lun, top, top.Bytes); err != nil {
		return err
	}
	if !open && top.Parent != "" && top.Size() == chain[1].Size() { // Many clones of one idle volume share a layer.
		if empty, err := disk.IsEmptyLayer(f.Content[0]); err != nil || empty {
			f.Content = f.Content[1:]
			return err
		}
	}
	layer, leave, err := p.addLayer(ctx, name, f.Content, top.Size(), confirm)
	if err != nil {
		return err
	}
	if f.leave = append(f.leave, leave); open {
		f.Switch = &virt.Layer{Path: p.Path(layer), Parent: f.Content[0]}
	}
	p.count(top.Name, s.use, &s.use.pins, 1)
	under := f.release
	f.release = func() { p.count(top.Name, s.use, &s.use.pins, -1); under() }
	return nil
}

// Finish lets guests and other nodes use the volume again, and lets all read Content until Release.
func (f *Frozen) Finish(ctx context.Context) error {
	p, frozen := f.pool, filepath.Base(f.Content[0])
	if f.Switch != nil && p.mayBeOpen(frozen) && !p.IsOpen(filepath.Base(f.Switch.Path)) {
		return unavailable("the guest has not switched to the new layer of the logical volume %s", frozen)
	}
	f.top.before = cluster.SANRead
	f.leaveAll()
	_, release, err := p.openLayer(ctx, frozen)
	if err == nil {
		pinned := f.release
		f.release = func() { release(); pinned() }
	}
	return err
}

func (f *Frozen) leaveAll() {
	for _, leave := range f.leave {
		leave()
	}
}

// Release leaves a layer that has got no name to Tidy.
func (f *Frozen) Release() {
	f.release()
	f.release = func() {}
	f.leaveAll()
}

// addLayer makes an empty layer the top one of a volume, and leaves it seized. Until its role is set, it is
// garbage that only its hold keeps.
func (p *Pool) addLayer(ctx context.Context, name string, under virt.BlockLayers, size int64, confirm Confirm) (layer string, leave func(), err error) {
	layer = name + ".layer-" + strings.ToLower(rand.Text()[:8])
	s, err := p.seize(ctx, layer, holdWithin)
	if err != nil {
		return "", nil, err
	}
	err = p.change(ctx, s.lun, confirm, func(g san.Group) error {
		if err := g.CreateLayer(ctx, layer, san.RoundUp(disk.LayerBytes(size))); err != nil {
			return err
		}
		v, err := p.find(ctx, layer)
		if err == nil {
			err = p.mapUpTo(s.lun, v, v.Bytes)
		}
		if err == nil {
			err = disk.FormatLayer(p.Path(layer), under, size)
		}
		if err != nil {
			return err
		}
		return g.SetRole(ctx, v, san.Role{Names: []string{name}, Parent: filepath.Base(under[0]), Virtual: size})
	})
	if err != nil {
		s.leave()
	}
	return layer, s.leave, err
}

// Clone creates a volume of at least so many bytes as a layer on frozen ones, which the caller has open.
func (p *Pool) Clone(ctx context.Context, name, frozen string, bytes int64, confirm Confirm) error {
	all, err := p.List(ctx)
	if err != nil {
		return err
	}
	parent := all[filepath.Base(frozen)]
	if parent == nil || all.Chain(parent) == nil || len(all.Chain(parent)) >= maxLayers-1 { // It has room for a snapshot.
		return ErrNoLayer
	}
	_, leave, err := p.addLayer(ctx, name, p.paths(all.Chain(parent)), max(san.RoundUp(bytes), parent.Size()), confirm)
	if err == nil {
		leave()
	}
	return p.explain(err)
}

// Keep makes frozen layers, which the caller has open, a snapshot.
func (p *Pool) Keep(ctx context.Context, name, frozen string, confirm Confirm) error {
	return p.changeRoles(ctx, confirm, func(all san.Layers, set func(*san.Volume, san.Role) error) error {
		v := all[filepath.Base(frozen)]
		if all.Top(name) != nil {
			return nil
		} else if v == nil {
			return unavailable("the logical volume %s is gone", filepath.Base(frozen))
		}
		return set(v, withNames(v.Role, name))
	})
}

// changeRoles lets do change roles that it has read under the lock.
func (p *Pool) changeRoles(ctx context.Context, confirm Confirm, do func(all san.Layers, set func(*san.Volume, san.Role) error) error) error {
	lun, err := p.usable(ctx)
	if err != nil {
		return err
	}
	return p.explain(p.change(ctx, lun, confirm, func(g san.Group) error {
		all, err := p.List(ctx)
		if err != nil {
			return err
		}
		return do(all, func(v *san.Volume, r san.Role) error { return g.SetRole(ctx, v, r) })
	}))
}

func withNames(r san.Role, names ...string) san.Role {
	r.Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Names, names))))
	return r
}
