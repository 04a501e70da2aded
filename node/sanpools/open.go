package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/virt"
)

var errChainChanged = errors.New("the layers have changed")

// volumeOf returns the ID with which the names of all copies of a volume begin.
func volumeOf(name string) cluster.VolumeID {
	const uuidLength = 36
	return cluster.VolumeID(name[:min(len(name), uuidLength)])
}

func (p *Pool) topOf(all san.Layers, name string) (*san.Volume, error) {
	if top := all.Top(name); top != nil {
		return top, nil
	}
	return nil, fmt.Errorf("the pool %s has no logical volume %s: %w", p.name, name, fs.ErrNotExist)
}

// Open maps the layers of a volume or a snapshot, as virt.BlockDevices describes. While it is open for
// reading, nothing writes to it on any node, unless it is a multiattach volume. A missing one is
// fs.ErrNotExist.
func (p *Pool) Open(ctx context.Context, name string, how virt.BlockUse) (layers virt.BlockLayers, release func(), err error) {
	return p.open(ctx, volumeOf(name), how, func(all san.Layers) (*san.Volume, error) {
		top, err := p.topOf(all, name)
		if err == nil && how.Write && len(all.Children()[top.Name]) > 0 {
			err = fmt.Errorf("the logical volume %s has layers on it, and must not be written", top.Name)
		}
		return top, err
	})
}

// openLayer is Open for reading a logical volume by its own name.
func (p *Pool) openLayer(ctx context.Context, name string) (layers virt.BlockLayers, release func(), err error) {
	return p.open(ctx, "", virt.BlockUse{}, func(all san.Layers) (*san.Volume, error) {
		if all[name] == nil {
			return nil, unavailable("the logical volume %s is gone", name)
		}
		return all[name], nil
	})
}

// open reads the layers, takes their holds, and starts again unless they are then still the same.
func (p *Pool) open(ctx context.Context, volume cluster.VolumeID, how virt.BlockUse, find func(san.Layers) (*san.Volume, error)) (virt.BlockLayers, func(), error) {
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	read := func() ([]*san.Volume, error) {
		all, err := p.List(ctx)
		if err != nil {
			return nil, err
		}
		top, err := find(all)
		if err != nil {
			return nil, err
		}
		if chain := all.Chain(top); chain != nil {
			return chain, nil
		}
		return nil, fmt.Errorf("a layer under the logical volume %s is missing", top.Name)
	}
	for {
		chain, err := read()
		if err != nil {
			return nil, nil, err
		}
		if release, err := p.openChain(ctx, volume, how, chain, read); err != errChainChanged {
			return p.paths(chain), release, err
		}
	}
}

// openChain takes turns from the top down, as all callers that wait for several do.
func (p *Pool) openChain(ctx context.Context, volume cluster.VolumeID, how virt.BlockUse, chain []*san.Volume, read func() ([]*san.Volume, error)) (release func(), err error) {
	lun, err := p.usable(ctx)
	if err != nil {
		return nil, err
	}
	var counts []func(by int)
	for i, v := range chain {
		u, leave, err := p.enter(ctx, v.Name)
		if err != nil {
			return nil, err
		}
		defer leave()
		mode, mine := cluster.SANRead, &u.readers
		if how.Write && i == 0 {
			mode, mine = cluster.SANWrite, &u.writers
		}
		if err = p.checkMode(ctx, v.Name, u, mode); err == nil {
			_, err = p.holdFor(ctx, volume, v.Name, mode, holdWithin)
		}
		if err != nil {
			return nil, err
		}
		counts = append(counts, func(by int) { p.count(v.Name, u, mine, by) })
	}
	held, err := read()
	if err == nil && !slices.Equal(p.paths(held), p.paths(chain)) {
		err = errChainChanged
	}
	for _, v := range held {
		if err == nil {
			err = p.mapUpTo(lun, v, min(cmp.Or(how.Bytes, v.Bytes), v.Bytes))
		}
	}
	if err != nil {
		return nil, err
	}
	count := func(by int) {
		for _, f := range counts {
			f(by)
		}
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) }), nil
}
