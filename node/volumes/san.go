package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/node/sanpools"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	maxLUKSHeader = 16 << 20

	// importLinger keeps a volume mapped between the requests of an import.
	importLinger = 10 * time.Second
)

// sanBackend is the Backend that keeps volumes and snapshots in the logical volumes of a SAN pool. Snapshots
// and clones share qcow2 layers where they can, and are otherwise raw copies.
type sanBackend struct {
	pool    *sanpools.Pool
	imports *sync.Map // the paths that are mapped for an import
}

// WithSAN returns the backends with the SAN pools added.
func (all Backends) WithSAN(pools *sanpools.Pools) Backends {
	imports := new(sync.Map)
	all.sanPools = pools
	all.finders = append(all.finders, func(name string) (Backend, bool) {
		p, ok := pools.Pool(name)
		return &sanBackend{p, imports}, ok
	})
	return all
}

func logicalVolume(v Ref) string { return strings.TrimPrefix(imageOf(v), imagePrefix) }

// Create implements Backend.
func (b *sanBackend) Create(ctx context.Context, v Ref, from Source, bytes int64) error {
	name := logicalVolume(v)
	all, err := b.pool.List(ctx)
	if err != nil {
		return err
	}
	for other := range all { // One that another node is still filling stays until the volume is removed.
		if strings.HasPrefix(other, name+sanpools.TemporaryInfix) {
			_ = b.pool.Remove(ctx, other, v.Owner.confirm)
		}
	}
	sized := false
	if all.Top(name) == nil {
		err = b.onFrozen(ctx, from, v.Secret == nil && !v.Flat, func(frozen string) error {
			return b.pool.Clone(ctx, name, frozen, bytes, v.Owner.confirm)
		})
		if errors.Is(err, sanpools.ErrNoLayer) {
			err = b.pool.Produce(ctx, name, v.Owner.confirm, func(path string, create func(int64) error) error {
				return disk.Copy(ctx, from, disk.Target{Location: path, Bytes: bytes, Secret: v.Secret, Create: create})
			})
		}
		sized = err == nil && !(from.Encrypted && from.Verbatim(v.Secret))
	}
	if !sized && bytes > 0 && (err == nil || errors.Is(err, fs.ErrExist)) {
		err = b.Grow(ctx, v, bytes)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if v.Edition == 0 {
		return nil
	}
	return b.removeMatching(ctx, v.Name, Ownership{}, func(suffix string) bool {
		edition, err := strconv.ParseUint(strings.TrimPrefix(suffix, editionInfix), 10, 64)
		return suffix == "" || err == nil && edition < v.Edition
	})
}

// Grow implements Backend. A running guest's device grows too.
func (b *sanBackend) Grow(ctx context.Context, v Ref, bytes int64) error {
	name, header := logicalVolume(v), int64(0)
	if v.Secret != nil {
		header = maxLUKSHeader
	}
	all, err := b.pool.List(ctx)
	if top := all.Top(name); err != nil || top != nil && top.Parent == "" && top.Bytes >= bytes+header && !b.pool.IsOpen(top.Name) {
		return err
	}
	return b.pool.Grow(ctx, name, v.Owner.confirm, func(path string, have int64) (int64, error) {
		if v.Secret == nil {
			return bytes, nil
		}
		usable, err := disk.SizeLUKS(ctx, path)
		return have - usable + bytes, err
	})
}

// GrowDevice implements Backend. QEMU cannot extend a block device, but only QEMU can extend an open layer.
func (b *sanBackend) GrowDevice(ctx context.Context, v Ref, bytes int64) error {
	if err := b.Grow(ctx, v, bytes); err != sanpools.ErrGuestMustGrow {
		return err
	}
	return nil
}

// Remove implements Backend.
func (b *sanBackend) Remove(ctx context.Context, name string, owner Ownership) error {
	return b.removeMatching(ctx, name, owner, func(string) bool { return true })
}

func (b *sanBackend) removeMatching(ctx context.Context, name string, owner Ownership, match func(suffix string) bool) error {
	all, err := b.pool.List(ctx)
	for _, one := range all.Names() {
		if suffix, ok := strings.CutPrefix(one, name); ok && (suffix == "" || suffix[0] == '.') && match(suffix) && err == nil {
			err = b.pool.Remove(ctx, one, owner.confirm)
		}
	}
	return err
}

// List implements Backend.
func (b *sanBackend) List(ctx context.Context) ([]Ref, error) {
	all, err := b.pool.List(ctx)
	return refsOf(all.Names(), ""), err
}

// FindDamage implements Backend. It reads the LUN's metadata, and maps nothing that a guest may have.
func (b *sanBackend) FindDamage(ctx context.Context, v Ref, _ int64) (string, error) {
	all, err := b.pool.List(ctx)
	if err == nil && all.Top(logicalVolume(v)) == nil {
		return "its logical volume is missing", nil
	}
	return "", err
}

// Disk implements Backend.
func (b *sanBackend) Disk(v Ref) (virt.Disk, error) {
	return virt.Disk{Path: b.pool.Path(logicalVolume(v)), Format: string(disk.Raw), Block: true}, nil
}

// MapForImport implements Backend. The volume is mapped for a short time and then for as long as it is open.
func (b *sanBackend) MapForImport(v Ref) error {
	name := logicalVolume(v)
	if _, mapped := b.imports.Load(b.pool.Path(name)); mapped {
		return nil
	}
	layers, release, err := b.pool.Open(context.Background(), name, virt.BlockUse{Write: true}) // It has its own time limit.
	if err == nil && (len(layers) > 1 || layers[0] != b.pool.Path(name)) {
		release()
		err = fmt.Errorf("volume %s has had a snapshot, or is a clone", v.Name)
	}
	if err == nil {
		b.imports.Store(b.pool.Path(name), true)
		time.AfterFunc(importLinger/2, func() { b.imports.Delete(b.pool.Path(name)) })
		time.AfterFunc(importLinger, release)
	}
	return err
}

// InstantCopy implements Backend. An idle volume is its own copy, because no guest gets it until Release.
func (b *sanBackend) InstantCopy(ctx context.Context, v Ref, inUse, keep bool) (*InstantCopy, error) {
	c := &InstantCopy{Take: func(context.Context) error { return nil }, Atomic: true}
	if keep && v.Secret == nil && !v.Flat {
		switch f, err := b.pool.Freeze(ctx, logicalVolume(v), v.Owner.confirm); {
		case err == nil:
			content := Source{Location: f.Content[0], Format: f.Content.Format(0), Frozen: true}
			c.Open, c.Release, c.Layer, c.Finish = func() (Source, error) { return content, nil }, f.Release, f.Switch, f.Finish
			return c, nil
		case !errors.Is(err, sanpools.ErrNoLayer):
			return nil, err
		}
	}
	if inUse {
		return nil, nil
	}
	layers, release, err := b.pool.Open(ctx, logicalVolume(v), virt.BlockUse{})
	if err != nil {
		return nil, err
	}
	content := Source{Location: layers[0], Format: layers.Format(0), Encrypted: v.Secret != nil}
	c.Open, c.Release = func() (Source, error) { return content, nil }, release
	return c, nil
}

// KeepSnapshot implements Backend.
func (b *sanBackend) KeepSnapshot(ctx context.Context, n SnapshotRef, from Source, secret []byte) error {
	err := b.onFrozen(ctx, from, true, func(frozen string) error { return b.pool.Keep(ctx, n.Name, frozen, n.Owner.confirm) })
	if errors.Is(err, sanpools.ErrNoLayer) {
		return b.Create(ctx, Ref{Name: n.Name, Secret: secret, Owner: n.Owner}, from, 0)
	}
	return err
}

// FindSnapshot implements Backend.
func (b *sanBackend) FindSnapshot(ctx context.Context, name string) (string, error) {
	if all, err := b.pool.List(ctx); all.Top(name) == nil {
		return "", err
	}
	return string(disk.Raw), nil
}

// ReadSnapshot implements Backend.
func (b *sanBackend) ReadSnapshot(n SnapshotRef) (Source, error) {
	acquire := func(ctx context.Context) (virt.BlockLayers, func(), error) {
		return b.pool.Open(ctx, n.Name, virt.BlockUse{})
	}
	return Source{Location: b.pool.Path(n.Name), Format: string(disk.Raw), Frozen: true, Acquire: acquire}, nil
}

// Export implements Backend.
func (b *sanBackend) Export(ctx context.Context, v Ref, from Source, purpose, format string) (string, func(), error) {
	path := filepath.Join(b.pool.ScratchDir(), exportPrefix+v.Name+"-"+purpose)
	release := func() { _ = os.Remove(path) } // RemoveTemporary tries again.
	release()
	err := os.MkdirAll(b.pool.ScratchDir(), 0o700)
	if err == nil {
		err = from.Export(ctx, path, disk.FormatOf(format))
	}
	if err != nil {
		release()
		return "", nil, fmt.Errorf("export the volume: %w", err)
	}
	return path, release, nil
}

// RemoveTemporary implements Backend.
func (b *sanBackend) RemoveTemporary(v Ref) {
	left, _ := filepath.Glob(filepath.Join(b.pool.ScratchDir(), exportPrefix+v.Name+"-*"))
	for _, path := range left {
		_ = os.Remove(path) // The next restart tries again.
	}
}
