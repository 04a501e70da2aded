package volumes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/volume"
)

// Prefixes of the temporary files beside a volume's file. The purpose and this node's ID follow.
const (
	copyPrefix   = "copy-" // of releases up to 0.3.0
	exportPrefix = "export-"
)

// directory is the Backend that keeps each volume and snapshot in a file, either in the node's data
// directory or in the directory that nodes share.
type directory struct {
	noDevices
	store  *volume.Store
	shared bool
	named  bool // it is a StoragePool
	node   cluster.NodeID
	log    *slog.Logger
}

var _ movable = (*directory)(nil)

// Directories returns the backends for the local and the shared directory of a store.
func Directories(store *volume.Store, node cluster.NodeID, log *slog.Logger) Backends {
	return Backends{builtIn: map[string]Backend{
		cluster.BackendLocal:  &directory{store: store, node: node, log: log},
		cluster.BackendShared: &directory{store: store, node: node, log: log, shared: true},
	}}
}

func (d *directory) file(v Ref) volume.Volume {
	return volume.Volume{ID: v.Name, Shared: d.shared, Secret: v.Secret, Edition: v.Edition, By: storeOwnership(v.Owner)}
}

func (d *directory) snapshotFile(n SnapshotRef, format string) volume.Snapshot {
	return volume.Snapshot{ID: n.Name, Shared: d.shared, Format: format, By: storeOwnership(n.Owner)}
}

func storeOwnership(o Ownership) volume.Ownership {
	return volume.Ownership{Name: o.Token, Still: o.Check}
}

// storeError marks a missing shared directory as temporary: its file system may be mounted late.
func storeError(err error) error {
	if errors.Is(err, volume.ErrNoShare) {
		return fmt.Errorf("%w: %w", ErrBackendUnavailable, err)
	}
	return err
}

// Create implements Backend.
func (d *directory) Create(ctx context.Context, v Ref, from Source, bytes int64) error {
	return storeError(d.store.Write(ctx, d.file(v), from, bytes))
}

// Grow implements Backend.
func (d *directory) Grow(ctx context.Context, v Ref, bytes int64) error {
	return storeError(d.store.Grow(ctx, d.file(v), bytes))
}

// Remove implements Backend.
func (d *directory) Remove(ctx context.Context, name string, owner Ownership) error {
	return storeError(d.store.Remove(ctx, name, d.shared, storeOwnership(owner)))
}

// List implements Backend.
func (d *directory) List(context.Context) (all []Ref, err error) {
	files, err := d.store.List(d.shared)
	for _, f := range files {
		all = append(all, Ref{Name: f.ID, Edition: f.Edition})
	}
	return all, storeError(err)
}

// FindDamage implements Backend.
func (d *directory) FindDamage(ctx context.Context, v Ref, bytes int64) (string, error) {
	path, err := d.store.Path(d.file(v))
	if err != nil {
		return "", storeError(err)
	}
	why, err := setaside.FindDamage(ctx, path, bytes)
	if why != "" && d.named { // A pool that has just been unmounted looks empty.
		if _, err := d.store.CheckShare(""); err != nil {
			return "", fmt.Errorf("%w: %w", ErrBackendUnavailable, err)
		}
	}
	return why, err
}

// Disk implements Backend.
func (d *directory) Disk(v Ref) (virt.Disk, error) {
	path, err := d.store.Path(d.file(v))
	return virt.Disk{Path: path, Format: string(disk.Raw), SharedStorage: d.shared, Buffered: d.shared && d.store.ShareBuffered(),
		Exported: d.shared && d.store.ShareExported()}, storeError(err)
}

// ReadSnapshot implements Backend.
func (d *directory) ReadSnapshot(n SnapshotRef) (Source, error) {
	path, err := d.store.SnapshotPath(d.snapshotFile(n, n.Format))
	return Source{Location: path, Format: n.Format}, storeError(err)
}

// Export implements Backend.
func (d *directory) Export(ctx context.Context, v Ref, from Source, purpose, format string) (string, func(), error) {
	path, err := d.store.Path(d.file(v))
	if err != nil {
		return "", nil, storeError(err)
	}
	out := d.temporary(path, exportPrefix, purpose)
	d.discard(out) // An earlier attempt may have left it.
	if err := from.Export(ctx, out, disk.FormatOf(format)); err != nil {
		d.discard(out)
		return "", nil, err
	}
	return out, func() { d.discard(out) }, nil
}

// RemoveTemporary implements Backend.
func (d *directory) RemoveTemporary(v Ref) {
	path, err := d.store.Path(d.file(v))
	if err != nil {
		return // The shared directory is not mounted.
	}
	for _, prefix := range []string{copyPrefix, exportPrefix} {
		left, _ := filepath.Glob(d.temporary(path, prefix, "*") + "*")
		for _, path := range left {
			d.discard(path)
		}
	}
}

// temporary returns the path of a temporary file next to another file. The name includes this node,
// so two nodes never write the same one.
func (d *directory) temporary(beside, prefix, purpose string) string {
	return filepath.Join(filepath.Dir(beside), prefix+purpose+"-"+string(d.node))
}

func (d *directory) discard(path string) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		d.log.Warn("failed to remove temporary copy of volume, will retry when the daemon restarts", "path", path, "err", err)
	}
}

// Open implements Movable.
func (d *directory) Open(v Ref) (virt.ExportedDisk, error) {
	out, err := d.store.Open(d.file(v))
	return out, storeError(err)
}

// Has implements Movable.
func (d *directory) Has(v Ref) bool { return d.store.Has(d.file(v)) }

// Reset implements Movable.
func (d *directory) Reset(ctx context.Context, v Ref, bytes int64) error {
	return storeError(d.store.Await(ctx, d.file(v), bytes))
}

// OpenSnapshot implements Movable.
func (d *directory) OpenSnapshot(n SnapshotRef) (virt.ExportedDisk, error) {
	out, err := d.store.OpenSnapshot(d.snapshotFile(n, n.Format))
	return out, storeError(err)
}

// ReceiveSnapshot implements Movable.
func (d *directory) ReceiveSnapshot(ctx context.Context, n SnapshotRef, from virt.ExportedDisk) error {
	return storeError(d.store.TakeSnapshot(aboveFloor(ctx), d.snapshotFile(n, n.Format), from))
}
