package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// quiescer returns Ref.Quiesce for a volume, or nil if no guest can have it.
func (l *Loop) quiescer(vol *cluster.Volume) func(context.Context, func(context.Context) error) error {
	driver, ok := l.cfg.Driver.(virt.MomentCapturer)
	if !ok || len(vol.Attachments) == 0 {
		return nil
	}
	return func(ctx context.Context, take func(context.Context) error) error {
		view, _ := l.cfg.Cluster.Latest()
		writer := slices.MinFunc(vol.Attachments, func(a, b cluster.Attachment) int { return idle(view, a) - idle(view, b) })
		err := driver.CaptureAt(ctx, writer.Instance, nil, virt.Moment{Do: take})
		if errors.Is(err, virt.ErrNotFound) {
			return take(ctx)
		}
		return err
	}
}

// captureAt implements Group.LiveAt for the volumes of one instance.
func (l *Loop) captureAt(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, paths []string, take func(context.Context) error) error {
	driver, ok := l.cfg.Driver.(virt.MomentCapturer)
	if !ok {
		return fmt.Errorf("snapshot volumes in a Ceph pool at one moment: %w", virt.ErrUnsupported)
	}
	moment := virt.Moment{Do: take, Pause: len(copies) > 1}
	var copied []virt.Copy
	for i, c := range copies {
		moment.Quiesced = moment.Quiesced || c.Quiesced
		if c.Path = paths[i]; c.Path != "" {
			copied = append(copied, c)
		}
	}
	return driver.CaptureAt(ctx, id, copied, moment)
}
