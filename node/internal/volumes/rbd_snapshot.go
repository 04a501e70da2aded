package volumes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt/disk"
)

// markerPrefix begins the name of an empty file in a pool's directory that stands for a temporary
// RBD snapshot. After a crash, the sweep finds the snapshot by it without opening every image.
const markerPrefix = "snapshot-"

// temporarySnapshot returns the name for a temporary RBD snapshot of a volume, and a function that
// removes the snapshot if it was created.
func (b *rbdBackend) temporarySnapshot(ctx context.Context, v Ref) (snapshot string, release func(), err error) {
	snapshot = imageOf(v) + "@" + temporaryName()
	marker := filepath.Join(b.pool.Dir, markerPrefix+snapshot)
	b.pools.active.Store(marker, true)
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		b.pools.active.Delete(marker)
		return "", nil, err
	}
	return snapshot, func() {
		defer b.pools.active.Delete(marker)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
		defer cancel()
		if err := b.removeMarked(ctx, snapshot); err != nil {
			b.pools.log.Warn("failed to remove temporary RBD snapshot, will retry later", "pool", b.pool.Record.Name, "snapshot", snapshot, "err", err)
		}
	}, nil
}

func (b *rbdBackend) removeMarked(ctx context.Context, snapshot string) error {
	if err := b.client.RemoveSnapshot(ctx, snapshot); err != nil {
		return err
	}
	return os.Remove(filepath.Join(b.pool.Dir, markerPrefix+snapshot))
}

// capture takes a temporary RBD snapshot of a volume, whether or not a guest has it open.
func (b *rbdBackend) capture(ctx context.Context, v Ref) (snapshot string, release func(), err error) {
	if snapshot, release, err = b.temporarySnapshot(ctx, v); err != nil {
		return "", nil, err
	}
	take := func(ctx context.Context) error { return b.client.CreateSnapshot(ctx, snapshot) }
	if v.Quiesce != nil {
		err = v.Quiesce(ctx, take)
	} else {
		err = take(ctx)
	}
	if err != nil {
		release()
		return "", nil, err
	}
	return snapshot, release, nil
}

// keep makes the image of a snapshot from a temporary RBD snapshot.
func (b *rbdBackend) keep(ctx context.Context, snapshot string, n SnapshotRef) error {
	return b.produce(ctx, imagePrefix+n.Name, n.Owner, func(temp string) error {
		if err := b.client.Clone(ctx, snapshot, temp); err != nil {
			return err
		}
		return b.client.CreateSnapshot(ctx, temp+contentSnapshot)
	})
}

// Snapshot implements Backend. It copies no data.
func (b *rbdBackend) Snapshot(ctx context.Context, of Ref, n SnapshotRef, _ LiveCopy) (string, error) {
	const format = string(disk.Raw)
	if exists, err := b.exists(ctx, imagePrefix+n.Name); exists || err != nil {
		return format, b.explain(err)
	}
	snapshot, release, err := b.capture(ctx, of)
	if err != nil {
		return "", b.explain(err)
	}
	defer release()
	if err := b.keep(ctx, snapshot, n); err != nil && !errors.Is(err, rbd.ErrExists) {
		return "", b.explain(err)
	}
	return format, nil
}

// Read implements Backend. The source is an RBD snapshot, so a guest may go on writing.
func (b *rbdBackend) Read(ctx context.Context, v Ref, _ string, _ LiveCopy) (Source, func(), error) {
	snapshot, release, err := b.capture(ctx, v)
	if err != nil {
		return Source{}, nil, b.explain(err)
	}
	return Source{Location: b.client.URI(snapshot), Format: string(disk.Raw), Encrypted: v.Secret != nil}, release, nil
}

// ReadSnapshot implements Backend.
func (b *rbdBackend) ReadSnapshot(n SnapshotRef) (Source, error) {
	return Source{Location: b.client.URI(imagePrefix + n.Name + contentSnapshot), Format: string(disk.Raw)}, nil
}

// RemoveTemporary implements Backend. It has nothing to do, because the sweep covers the whole pool.
func (b *rbdBackend) RemoveTemporary(Ref) {}

// pooledMember is a member of a snapshot group that is in a Ceph pool.
type pooledMember struct {
	GroupMember
	backend *rbdBackend
}

// SnapshotGroup implements Backend. The members may be in several pools and in directories. The
// images are complete before the files get their names, so if the files exist, the group is whole.
func (b *rbdBackend) SnapshotGroup(ctx context.Context, g Group) ([]string, error) {
	var (
		pooled  []pooledMember
		files   = Group{Unchanged: g.Unchanged}
		indexes []int // of the files among the members
	)
	for i, m := range g.Members {
		if backend, ok := m.Backend.(*rbdBackend); ok {
			pooled = append(pooled, pooledMember{m, backend})
		} else {
			files.Members, indexes = append(files.Members, m), append(indexes, i)
		}
	}
	formats := slices.Repeat([]string{string(disk.Raw)}, len(g.Members))
	take := func(paths []string) error {
		all := make([]string, len(g.Members))
		for i, path := range paths {
			all[indexes[i]] = path
		}
		return snapshotPooled(ctx, g, pooled, all)
	}
	if len(indexes) == 0 {
		if whole, err := allExist(ctx, pooled); whole || err != nil {
			return formats, err
		}
		if err := take(nil); !errors.Is(err, ErrNotInUse) {
			return formats, err
		}
		return formats, nil
	}
	files.Live = take
	fileFormats, err := files.Members[0].Backend.SnapshotGroup(ctx, files)
	if err != nil {
		return nil, err
	}
	for i, format := range fileFormats {
		formats[indexes[i]] = format
	}
	whole, err := allExist(ctx, pooled)
	if err == nil && !whole {
		err = errors.New("some snapshots of the group are missing, and cannot be taken at the same moment any more")
	}
	return formats, err
}

func allExist(ctx context.Context, members []pooledMember) (bool, error) {
	for _, m := range members {
		if exists, err := m.backend.exists(ctx, imagePrefix+m.Snapshot.Name); !exists {
			return false, m.backend.explain(err)
		}
	}
	return true, nil
}

// snapshotPooled takes the snapshots of the members in pools, at the moment at which the hypervisor
// copies the other members to paths. It returns ErrNotInUse after a success without a guest.
func snapshotPooled(ctx context.Context, g Group, members []pooledMember, paths []string) error {
	if g.LiveAt == nil {
		return errors.New("volumes in Ceph pools cannot be in this snapshot group")
	}
	snapshots := make([]string, len(members))
	for i, m := range members {
		// An interrupted attempt may have left a snapshot of another moment. It was never reported.
		if err := m.backend.Remove(ctx, m.Snapshot.Name, m.Snapshot.Owner); err != nil {
			return err
		}
		snapshot, release, err := m.backend.temporarySnapshot(ctx, m.Volume)
		if err != nil {
			return err
		}
		defer release()
		snapshots[i] = snapshot
	}
	take := func(ctx context.Context) error { // The guest waits, so all are taken in parallel.
		var wg sync.WaitGroup
		errs := make([]error, len(members))
		for i, m := range members {
			wg.Go(func() { errs[i] = m.backend.explain(m.backend.client.CreateSnapshot(ctx, snapshots[i])) })
		}
		wg.Wait()
		return errors.Join(errs...)
	}
	live := g.LiveAt(paths, take)
	err := live
	if errors.Is(live, ErrNotInUse) {
		if err = take(ctx); err == nil {
			err = g.Unchanged()
		}
	}
	if err != nil {
		return err
	}
	for i, m := range members {
		if err := m.backend.keep(ctx, snapshots[i], m.Snapshot); err != nil {
			for _, kept := range members[:i] {
				err = errors.Join(err, kept.backend.Remove(ctx, kept.Snapshot.Name, kept.Snapshot.Owner))
			}
			return m.backend.explain(fmt.Errorf("keep snapshot %s: %w", m.Snapshot.Name, err))
		}
	}
	return live
}
