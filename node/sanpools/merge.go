package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Guests is what Tidy needs to know of servers.
type Guests interface {
	// Elsewhere reports whether a volume belongs to a server of another node, which should merge its layers.
	Elsewhere(cluster.VolumeID) bool

	// Merge is virt.LayerMerger.MergeLayer for the guest on this node that has the volume l.Disk.
	Merge(ctx context.Context, l virt.Layer, commit virt.CommitMerge) error
}

// onlyChild returns the layer that can be merged into v, because v is only ever read through it, or nil.
func onlyChild(children map[string][]*san.Volume, v *san.Volume) *san.Volume {
	if on := children[v.Name]; len(on) == 1 && !slices.ContainsFunc(v.Names, func(name string) bool { return !on[0].Has(name) }) {
		return on[0]
	}
	return nil
}

// tops returns the top layers that are v or lie on it.
func tops(children map[string][]*san.Volume, v *san.Volume) (all []*san.Volume) {
	for _, child := range children[v.Name] {
		all = append(all, tops(children, child)...)
	}
	if len(all) == 0 {
		return []*san.Volume{v}
	}
	return all
}

// Tidy frees the space of layers that nothing needs any more. It goes by a recent listing, and skips what
// is in use. A lasting failure becomes the pool's warning.
func (p *Pool) Tidy(ctx context.Context, guests Guests) error {
	all := p.lastListing()
	children := all.Children()
	chores := slices.DeleteFunc(slices.Collect(maps.Values(all)), func(v *san.Volume) bool {
		return !isGarbage(children, v) && onlyChild(children, v) == nil
	})
	slices.SortFunc(chores, func(a, b *san.Volume) int { return len(all.Chain(a)) - len(all.Chain(b)) })
	var failure error
	for _, v := range chores {
		var err error
		switch child := onlyChild(children, v); {
		case p.heldElsewhere(v.Name):
		case p.stillRead(v.Name) != nil:
			err = p.stillRead(v.Name)
		case child == nil:
			err = p.erase(ctx, v.Name, 0)
		case p.mayMerge(children, child, guests):
			err = p.merge(ctx, child.Name, v.Name, guests)
		}
		if errors.Is(err, virt.ErrMergeUnfinished) { // Its guest may be paused, and must not wait for other merges.
			return nil
		} else if cluster.CodeOf(err) == cluster.Unavailable || errors.Is(err, virt.ErrUnavailable) || errors.Is(err, context.Canceled) {
			p.Log.Debug("failed to free a layer of a SAN pool, will retry", "pool", p.name, "layer", v.Name, "err", err)
		} else if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("the space of a deleted snapshot or volume, %s, cannot be freed: %w", v.Name, err))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stuck = ""; failure != nil {
		p.stuck = failure.Error()
	}
	return failure
}

func (p *Pool) heldElsewhere(name string) bool {
	view, _ := p.Cluster.Latest()
	why, _ := view.SANWait(&cluster.SANHold{Pool: p.name, Name: name, Node: p.Node, Mode: cluster.SANAlone})
	return why != ""
}

// mayMerge reports whether this node should try to merge a layer now.
func (p *Pool) mayMerge(children map[string][]*san.Volume, layer *san.Volume, guests Guests) bool {
	view, _ := p.Cluster.Latest()
	user, ok := p.userOf(children, layer)
	return ok && !isGarbage(children, layer) && !slices.ContainsFunc(tops(children, layer), func(top *san.Volume) bool {
		hold, held := view.SANHold(p.name, top.Name, p.Node)
		return held && hold.Mode == cluster.SANRead || user == "" && len(top.Names) > 0 && guests.Elsewhere(volumeOf(top.Names[0]))
	})
}

// userOf returns the volume whose guest has a layer's parent open, if one has. It fails if several have,
// or if that is unknown.
func (p *Pool) userOf(children map[string][]*san.Volume, layer *san.Volume) (user cluster.VolumeID, ok bool) {
	if open, err := p.mapper.IsOpen(layer.Parent); !open || err != nil {
		return "", err == nil
	}
	users := tops(children, layer)
	if len(children[layer.Name]) > 0 { // Otherwise the guest may have only the parent open.
		users = slices.DeleteFunc(users, func(v *san.Volume) bool { return !p.mayBeOpen(v.Name) })
	}
	if len(users) != 1 || len(users[0].Names) != 1 {
		return "", false
	}
	return volumeOf(users[0].Names[0]), true
}

// merge writes a layer into its parent, and then has the parent take its place. Until that last step, every
// volume and snapshot reads as before. It yields to anything on this node that needs one of the two.
func (p *Pool) merge(ctx context.Context, layer, parent string, guests Guests) error {
	merging, yield := context.WithCancel(ctx)
	defer yield()
	view, _ := p.Cluster.Latest()
	if hold, held := view.SANHold(p.name, parent, p.Node); held && hold.Mode == cluster.SANWrite && p.IsOpen(parent) {
		yield = func() {} // Nothing else can use the volume until they are merged.
	}
	var s *seized
	for _, name := range []string{layer, parent} {
		var err error
		if s, err = p.seize(ctx, name, 0); err != nil {
			return err
		}
		defer s.leave()
		if p.setYield(s.use, yield); p.isUsed(s.use) {
			return unavailable("the logical volume %s is being read", name)
		}
	}
	all, err := p.List(merging)
	if err != nil || all[parent] == nil || all[layer] == nil || onlyChild(all.Children(), all[parent]) != all[layer] || all.Chain(all[layer]) == nil {
		return err
	}
	switch err = p.mergeSeized(merging, s.lun, all, all[layer], guests, yield); {
	case err == nil || errors.Is(err, virt.ErrMergeUnfinished):
		s.before = cluster.SANWrite // The parent may now be a guest's top layer.
		return err
	case merging.Err() != nil:
		return merging.Err()
	}
	return p.explain(err)
}

func (p *Pool) mergeSeized(ctx context.Context, lun *san.LUN, all san.Layers, layer *san.Volume, guests Guests, yield func()) error {
	parent, layers := all[layer.Parent], p.paths(all.Chain(layer))
	user, leave, err := p.seizeChildren(ctx, all, layer, yield)
	if err != nil {
		return err
	}
	defer leave()
	if parent.Parent != "" {
		_, release, err := p.openLayer(ctx, parent.Parent)
		if err != nil {
			return err
		}
		defer release()
	}
	err = cmp.Or(p.mapUpTo(lun, layer, layer.Bytes), p.mapUpTo(lun, parent, parent.Bytes))
	if err == nil { // The layer may have grown since the snapshot.
		err = p.extend(ctx, lun, parent, layer.Size(), always)
	}
	if err == nil {
		err = p.changeRoles(ctx, always, func(now san.Layers, set func(*san.Volume, san.Role) error) error {
			return set(now[parent.Name], withNames(now[parent.Name].Role, now[layer.Name].Names...))
		})
	}
	if err != nil {
		return err
	}
	l := virt.Layer{Disk: virt.DiskID(user), Path: layers[0], Parent: layers[1]}
	commit := func(ctx context.Context, _ virt.Layer) error {
		if p.mapper.Unmap(layer.Name) != nil { // No late call can then switch a guest to it.
			return unavailable("the logical volume %s is still open on this node", layer.Name)
		}
		for _, child := range all.Children()[layer.Name] {
			if p.IsOpen(child.Name) { // QEMU has done that.
				continue
			}
			err := p.mapUpTo(lun, child, child.Bytes)
			if err == nil {
				err = disk.SetLayerParent(ctx, p.Path(child.Name), layers[1:])
			}
			if err != nil {
				return err
			}
		}
		return p.drop(ctx, layer.Name)
	}
	if user != "" {
		return guests.Merge(ctx, l, commit)
	}
	if err := disk.MergeLayer(ctx, layers, layer.Size()); err != nil {
		return err
	}
	return commit(context.WithoutCancel(ctx), l)
}

// seizeChildren seizes the layers on one that is to be merged, because their headers name it. It also
// returns the volume whose guest has the parent open, if one has.
func (p *Pool) seizeChildren(ctx context.Context, all san.Layers, layer *san.Volume, yield func()) (user cluster.VolumeID, leave func(), err error) {
	children := all.Children()
	user, ok := p.userOf(children, layer)
	if !ok {
		return "", nil, unavailable("several guests may be reading the logical volume %s", layer.Parent)
	}
	var taken []func()
	leave = func() {
		for _, f := range taken {
			f()
		}
	}
	for _, child := range children[layer.Name] {
		if user != "" && p.IsOpen(child.Name) { // Whoever needs it needs the seized layers too.
			continue
		}
		s, err := p.seize(ctx, child.Name, 0)
		if err != nil {
			leave()
			return "", nil, err
		}
		taken = append(taken, s.leave)
		p.setYield(s.use, yield)
	}
	return user, leave, nil
}

// drop makes garbage of a layer whose parent has all its data and its names.
func (p *Pool) drop(ctx context.Context, name string) error {
	return p.changeRoles(ctx, always, func(all san.Layers, set func(*san.Volume, san.Role) error) error {
		layer := all[name]
		if layer == nil || layer.Merged {
			return nil
		}
		return set(layer, san.Role{Parent: layer.Parent, Virtual: layer.Virtual, Merged: true})
	})
}

// CommitMerge implements virt.CommitMerge for the top layer of a guest that a merge has left paused. No
// other node can use the volume meanwhile, because this one holds the parent for writing.
func (ps *Pools) CommitMerge(ctx context.Context, l virt.Layer) error {
	p, err := ps.poolOf(l.Path)
	if err != nil {
		return err
	}
	return p.drop(ctx, filepath.Base(l.Path))
}
