package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

var _ Checkpointer = (*rbdBackend)(nil)

const (
	checkpointMark = "backup-" // begins the name of every checkpoint

	// maxOtherCheckpoints is how many checkpoints of other series a volume keeps. Nobody prunes a
	// series whose target or server is gone, and losing a checkpoint only costs a full read.
	maxOtherCheckpoints = 4
)

// checkpointPrefix begins the names of the RBD snapshots of a series. It includes the length, so
// that it begins no name of another series.
func checkpointPrefix(series string) string {
	return fmt.Sprintf("%s%d-%s.", checkpointMark, len(series), series)
}

// Checkpoint implements Checkpointer. A checkpoint is an RBD snapshot on the volume's image.
func (b *rbdBackend) Checkpoint(ctx context.Context, v Ref, series, name string) error {
	return b.explain(b.client.CreateSnapshot(ctx, imageOf(v)+"@"+checkpointPrefix(series)+name))
}

// ReadCheckpoint implements Checkpointer.
func (b *rbdBackend) ReadCheckpoint(ctx context.Context, v Ref, series, name, since string) (CheckpointContent, error) {
	prefix := checkpointPrefix(series)
	snapshot := imageOf(v) + "@" + prefix + name
	content := CheckpointContent{Source: Source{Location: b.client.URI(snapshot), Format: string(disk.Raw), Encrypted: v.Secret != nil}}
	if v.Secret == nil { // The holes of a LUKS container do not read as zeros.
		allocated, err := b.client.Allocated(ctx, snapshot)
		if err != nil {
			return content, b.explain(err)
		}
		content.Data, content.DataKnown = changedExtents(nil, allocated, 0), true
	}
	all, err := b.client.Snapshots(ctx, imageOf(v))
	if earlier := slices.Index(all, prefix+since); err != nil || since == "" || earlier < 0 || earlier > slices.Index(all, prefix+name) {
		return content, b.explain(err)
	}
	content.Changed, err = b.changes(ctx, v, snapshot, prefix+since)
	content.ChangesKnown = err == nil
	if err != nil && ctx.Err() == nil {
		b.pools.log.Warn("failed to list the changes of an RBD image, the backup will read all of it", "snapshot", snapshot, "err", err)
	}
	return content, ctx.Err()
}

// changes returns the ranges that the guest has changed between two RBD snapshots.
func (b *rbdBackend) changes(ctx context.Context, v Ref, snapshot, since string) ([]virt.Extent, error) {
	exact, err := b.client.Diff(ctx, snapshot, since, false)
	if err != nil {
		return nil, err
	}
	objects, err := b.client.Diff(ctx, snapshot, since, true)
	if err != nil {
		return nil, err
	}
	var header int64
	if v.Secret != nil {
		info, err := b.client.Info(ctx, snapshot)
		payload, sizeErr := disk.SizeLUKS(ctx, b.client.URI(snapshot))
		if err = errors.Join(err, sizeErr); err != nil {
			return nil, err
		}
		header = info.Size - payload
	}
	return changedExtents(exact, objects, header), nil
}

// changedExtents merges Ceph's two lists of changes, and subtracts the size of a LUKS header. An
// object that only the object map reports counts as changed as a whole: the exact list omits an
// object of a clone that was discarded before it was ever written.
func changedExtents(exact, objects []rbd.Extent, header int64) []virt.Extent {
	byOffset := func(a, b rbd.Extent) int { return cmp.Compare(a.Offset, b.Offset) }
	exact = slices.SortedFunc(slices.Values(exact), byOffset)
	all := slices.Clone(exact)
	for _, o := range objects {
		next, _ := slices.BinarySearchFunc(exact, o.Offset+1, func(e rbd.Extent, end int64) int { return cmp.Compare(e.Offset+e.Length, end) })
		if next == len(exact) || exact[next].Offset >= o.Offset+o.Length {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, byOffset)
	var merged []virt.Extent
	for _, e := range all {
		start, end := e.Offset-header, e.Offset+e.Length-header
		if start = max(start, 0); end <= start {
			continue
		}
		if last := len(merged) - 1; last >= 0 && merged[last].Offset+merged[last].Length >= start {
			merged[last].Length = max(merged[last].Length, end-merged[last].Offset)
		} else {
			merged = append(merged, virt.Extent{Offset: start, Length: end - start})
		}
	}
	return merged
}

// PruneCheckpoints implements Checkpointer. It also deletes the oldest checkpoints of other series.
func (b *rbdBackend) PruneCheckpoints(ctx context.Context, v Ref, series string, keep func(name string) bool) error {
	all, err := b.client.Snapshots(ctx, imageOf(v))
	if errors.Is(err, rbd.ErrNotFound) {
		return nil
	}
	others := 0
	for _, snapshot := range slices.Backward(all) {
		name, ours := strings.CutPrefix(snapshot, checkpointPrefix(series))
		other := !ours && strings.HasPrefix(snapshot, checkpointMark)
		if other {
			others++
		}
		if ours && !keep(name) || other && others > maxOtherCheckpoints {
			err = errors.Join(err, b.client.RemoveSnapshot(ctx, imageOf(v)+"@"+snapshot))
		}
	}
	return b.explain(err)
}
