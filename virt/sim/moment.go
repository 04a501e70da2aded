package sim

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.MomentCapturer = (*Driver)(nil)

// CaptureAt implements virt.MomentCapturer. A simulated guest does not write to RBD images, so their
// snapshots match the copies.
func (d *Driver) CaptureAt(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, m virt.Moment) error {
	_, err := locked(d, OpCapture, func() (struct{}, error) {
		r := d.records[id]
		switch {
		case !r.Defined:
			return struct{}{}, fmt.Errorf("capture %s: %w", id, virt.ErrNotFound)
		case m.Quiesced && r.up() && (!r.Machine.Agent || r.Power != virt.PowerRunning):
			return struct{}{}, fmt.Errorf("capture %s: no guest agent is responding: %w", id, virt.ErrUnsupported)
		}
		return struct{}{}, nil
	})
	if err == nil && len(copies) > 0 {
		err = d.Capture(ctx, id, copies, true, nil)
	}
	if err != nil {
		return err
	}
	return m.Do(ctx)
}
