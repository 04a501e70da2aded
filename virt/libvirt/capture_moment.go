package libvirt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.MomentCapturer = (*Driver)(nil)

// CaptureAt implements virt.MomentCapturer.
func (d *Driver) CaptureAt(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, m virt.Moment) error {
	var (
		err   error
		taken bool
	)
	do := m.Do
	m.Do = func(ctx context.Context) error { taken = true; return do(ctx) }
	switch copies = slices.Clone(copies); {
	case slices.ContainsFunc(copies, func(c virt.Copy) bool { return c.Reflink }):
		err = fmt.Errorf("reflinks cannot be combined with snapshots of a backend: %w", virt.ErrUnsupported)
	case len(copies) == 0:
		err = d.onlyMoment(ctx, id, &m)
	default:
		copies[0].Quiesced = copies[0].Quiesced || m.Quiesced
		err = d.capture(ctx, id, copies, captureOptions{quiesce: true, progress: func(int) {}, moment: &m})
	}
	if taken && errors.Is(err, virt.ErrNotFound) {
		err = fmt.Errorf("%w: the domain was removed meanwhile", virt.ErrUnavailable)
	}
	if err != nil {
		return fmt.Errorf("capture disks of %s: %w", id, err)
	}
	return nil
}

// onlyMoment is CaptureAt without copies.
func (d *Driver) onlyMoment(ctx context.Context, id cluster.InstanceID, m *virt.Moment) error {
	f, err := d.fit(ctx, id)
	if err != nil {
		return err
	}
	thaw := func() error { return nil }
	if f.on {
		if thaw, err = d.quiet(ctx, id, f, []copying{{Copy: virt.Copy{Quiesced: m.Quiesced}}}); err != nil {
			return err
		}
	}
	return errors.Join(d.atMoment(ctx, id, f, m, func() error { return nil }), thaw())
}

// atMoment calls m.Do and then begin, which fixes the content of the copies. m may be nil.
func (d *Driver) atMoment(ctx context.Context, id cluster.InstanceID, f deviceChange, m *virt.Moment, begin func() error) error {
	if m == nil {
		return begin()
	}
	both := func() error {
		if err := m.Do(ctx); err != nil {
			return err
		}
		return begin()
	}
	if !m.Pause {
		return both()
	}
	return d.whilePaused(ctx, id, f.dom, both)
}
