package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// create creates a volume from its source.
func (l *Loop) create(ctx context.Context, view *cluster.View, b Backend, vol *cluster.Volume) error {
	if cloner, ok := b.(imageCloner); ok && vol.Source != nil && !vol.Source.Root.IsZero() && vol.Secret == nil {
		fetch := func() (Source, error) { return l.baseImage(ctx, view, vol) }
		return cloner.CreateFromImage(ctx, l.ownedRef(vol), sourceImage(view, vol.Source), fetch, vol.SizeGiB*bytesPerGiB)
	}
	from, release, err := l.source(ctx, view, vol)
	if err != nil {
		return err
	}
	defer release()
	return Copy(gently(ctx, from), b, l.ownedRef(vol), from, vol.SizeGiB*bytesPerGiB)
}

// source makes the initial content of a volume readable on this node. The content may be on another
// backend than the new volume. After a success the caller calls release.
func (l *Loop) source(ctx context.Context, view *cluster.View, vol *cluster.Volume) (from Source, release func(), err error) {
	release = func() {}
	s := vol.Source
	switch {
	case s == nil || s.Empty:
		return from, release, nil
	case !s.Root.IsZero():
		from, err = l.baseImage(ctx, view, vol)
		return from, release, err
	case s.Snapshot != "":
		n, ok := view.Snapshot(s.Snapshot)
		if !ok || n.File.Format == "" {
			return from, release, fmt.Errorf("snapshot %s no longer exists", s.Snapshot)
		}
		if n.Secret != nil && !slices.Equal(n.Secret, vol.Secret) {
			return from, release, fmt.Errorf("snapshot %s is encrypted with another passphrase", s.Snapshot)
		}
		b, err := l.cfg.Backends.ofSnapshot(n)
		if err != nil {
			return from, release, err
		}
		from, err = b.ReadSnapshot(SnapshotRef{Name: string(n.ID), Format: n.File.Format})
		from.Encrypted = n.Secret != nil
		return from, release, err
	}
	original, ok := view.Volume(s.Volume)
	if !ok || original.File.SizeGiB == 0 {
		return from, release, fmt.Errorf("volume %s no longer exists", s.Volume)
	}
	if original.Secret != nil && !slices.Equal(original.Secret, vol.Secret) {
		return from, release, fmt.Errorf("volume %s is encrypted with another passphrase", s.Volume)
	}
	return l.read(ctx, original, vol.Backend() == original.Backend() && vol.Secret == nil && !vol.Traits.Multiattach)
}

// removeTemporary deletes the temporary copies that a killed daemon left behind in one
// pool, because the tasks that needed them may be gone. It runs before the first task on that
// storage, so no copy is in use.
func (l *Loop) removeTemporary(ctx context.Context, in cluster.VolumeBackend) {
	for tries := 0; ; tries++ {
		view, err := l.cfg.Cluster.Read(ctx)
		// The first check of the shared directory may be under way. If the directory stays unusable,
		// tasks have to go on without this, so that they can fail.
		if err == nil && (l.removeTemporaryOf(view, in) || tries >= maxAttempts) {
			return
		}
		if !backoff.Sleep(ctx, minRetry) {
			return
		}
	}
}

// removeTemporaryOf reports whether the storage could be reached.
func (l *Loop) removeTemporaryOf(view *cluster.View, in cluster.VolumeBackend) (reached bool) {
	for vol := range view.VolumesOn(l.cfg.Node) {
		if b, err := l.cfg.Backends.of(vol); err == nil && vol.Backend() == in {
			if _, err := b.Disk(refOf(vol)); errors.Is(err, ErrBackendUnavailable) {
				return false
			}
			b.RemoveTemporary(refOf(vol))
		}
	}
	for vol := range view.VolumesCopiedTo(l.cfg.Node) { // A replica may have been the primary before a failover.
		if b, err := l.cfg.Backends.of(vol); err == nil && vol.File.Copy.Node == l.cfg.Node && vol.Backend() == in {
			b.RemoveTemporary(refAt(vol, vol.File.Copy.Place))
		}
	}
	return true
}

// grow makes a volume larger, and tells its guest.
func (l *Loop) grow(ctx context.Context, view *cluster.View, b Backend, vol *cluster.Volume) error {
	if err := l.checkDefinitions(ctx, vol); err != nil {
		return err
	}
	bytes := vol.SizeGiB * bytesPerGiB
	for _, a := range vol.Attachments {
		if in, ok := view.Instance(a.Instance); !ok || in.Node != l.cfg.Node {
			continue
		}
		if l.cfg.BeforeGrow != nil && !vol.Backend().ClusterWide() {
			if err := l.cfg.BeforeGrow(ctx, a.Instance, vol.ID); err != nil {
				return err
			}
		}
		if err := l.growAttached(ctx, b, vol, a.Instance); err != nil {
			return fmt.Errorf("grow volume %s of %s: %w", vol.ID, a.Instance, err)
		}
	}
	return b.Grow(ctx, l.ownedRef(vol), bytes)
}

// upload makes an image of a volume.
func (l *Loop) upload(ctx context.Context, b Backend, vol *cluster.Volume) error {
	from, release, err := l.read(ctx, vol, false)
	if err != nil {
		return err
	}
	out, remove, err := b.Export(gently(ctx, from), l.localRef(vol), from, string(vol.Upload.Image), vol.Upload.Format)
	release()
	if err != nil {
		return err
	}
	defer remove()
	data, err := l.cfg.Publisher.Publish(ctx, out)
	if err != nil {
		return err
	}
	data.VirtualSize = vol.SizeGiB * bytesPerGiB
	return l.activate(ctx, vol.Upload.Image, data)
}

// activate gives an image that waits for its bytes what was stored.
func (l *Loop) activate(ctx context.Context, id cluster.ImageID, data *cluster.ImageData) error {
	for {
		view, err := l.cfg.Cluster.Read(ctx)
		if err != nil {
			return err
		}
		old, ok := view.Image(id)
		if !ok || old.Status != cluster.ImageSaving && old.Status != cluster.ImageQueued {
			return nil // it was deleted, or this is a repetition
		}
		img := old.Clone()
		d := *data
		d.Nodes = slices.DeleteFunc(slices.Clone(data.Nodes), func(n cluster.NodeID) bool { _, ok := view.Node(n); return !ok })
		img.Data, img.Status = &d, cluster.ImageActive
		err = loop.Propose(ctx, l.cfg.Cluster, &cluster.PutImage{Image: *img})
		if cluster.CodeOf(err) != cluster.Stale {
			return err
		}
	}
}
