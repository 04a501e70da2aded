package volumes

import (
	"fmt"
	"log/slog"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/volume"
)

// PoolStores returns the store of a named directory pool, or nil if this node has none, and whether
// other nodes share the directory.
type PoolStores func(name string) (store *volume.Store, shared bool)

// WithDirectories returns the backends with the named directory pools added.
func (all Backends) WithDirectories(stores PoolStores, node cluster.NodeID, log *slog.Logger) Backends {
	all.finders = append(all.finders, func(name string) (Backend, bool) {
		store, shared := stores(name)
		return &directory{store: store, shared: shared, named: true, node: node, log: log}, store != nil
	})
	return all
}

// DirectoryOf returns the directory of a pool whose disks are on this node alone, while that is usable.
func (l *Loop) DirectoryOf(pool cluster.VolumeBackend) (string, error) {
	b, err := l.cfg.Backends.named(pool.Name())
	if err != nil {
		return "", err
	}
	d, ok := b.(*directory)
	if !ok || d.shared {
		return "", fmt.Errorf("the pool %s is not a directory of this node", pool.Name())
	}
	dir, err := d.store.Root()
	return dir, storeError(err)
}
