package volumes

import (
	"context"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// readIdle returns the content of a volume that no guest writes to. It keeps no guest from starting.
// After a success the caller calls release when it has finished.
func readIdle(ctx context.Context, b Backend, v Ref) (from Source, release func(), err error) {
	c, err := b.InstantCopy(ctx, v, false, false)
	if err != nil {
		return from, nil, err
	}
	if err = c.Take(ctx); err == nil {
		from, err = c.Open()
	}
	if err != nil {
		c.Release()
	}
	return from, c.Release, err
}

// read is readIdle for a volume that a guest may have. See Moment for keep.
func (l *Loop) read(ctx context.Context, vol *cluster.Volume, keep bool) (from Source, release func(), err error) {
	m, err := l.takeMoment(ctx, "", keep, vol)
	if err != nil {
		return from, nil, err
	}
	if from, err = m.Source(0); err != nil {
		m.Close()
	}
	return from, m.Close, err
}

// gently limits the speed of copies of a source that is read from under its guest.
func gently(ctx context.Context, from Source) context.Context {
	return disk.WithCopyOptions(ctx, disk.CopyOptions{Gentle: from.Reader.File != nil})
}

// takeMoment fixes the content of some volumes of a server, or of a single volume if server is
// empty. After a success the caller closes the result.
func (l *Loop) takeMoment(ctx context.Context, server cluster.InstanceID, keep bool, all ...*cluster.Volume) (*Moment, error) {
	view, err := l.cfg.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	m := &Moment{Request: virt.BackupRequest{Snapshot: true}, Keep: keep}
	m.Driver, _ = l.cfg.Driver.(virt.Backups)
	if in, ok := view.Instance(server); ok && in.Node != "" {
		m.Server, m.Request.RequireQuiesce = server, in.Spec.MustQuiesce()
	} else if i := slices.IndexFunc(all[0].Attachments, func(a cluster.Attachment) bool { return mayWrite(view, a.Instance) }); i >= 0 && server == "" {
		m.Server = all[0].Attachments[i].Instance
	}
	take := func() error {
		for _, vol := range all {
			if err := l.AddVolume(ctx, m, vol, mayWrite(view, m.Server)); err != nil {
				return err
			}
		}
		return m.Take(ctx)
	}
	err = l.withSingleWriter(ctx, all, func() error {
		err := take()
		if errors.Is(err, virt.ErrNotFound) && server == "" { // No guest here has it, as the file's lock confirms.
			m.Close()
			m = &Moment{Keep: keep}
			return take()
		}
		return err
	})
	if err == nil && server != "" && m.Server == "" {
		err = l.checkUnchanged(ctx, all)
	}
	if err != nil {
		m.Close()
	}
	return m, err
}

func mayWrite(view *cluster.View, id cluster.InstanceID) bool {
	in, ok := view.Instance(id)
	return ok && in.MayWrite()
}

// AddVolume adds a volume to a moment, with the instant copy that its backend offers.
func (l *Loop) AddVolume(ctx context.Context, m *Moment, vol *cluster.Volume, inUse bool) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	c, err := b.InstantCopy(ctx, l.localRef(vol), inUse, m.Keep && !vol.Traits.ReadOnly)
	if err == nil {
		m.Add(virt.BackupDisk{ID: virt.DiskID(vol.ID), Secret: vol.Secret}, c)
	}
	return err
}
