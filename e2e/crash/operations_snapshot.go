package crash

import (
	"context"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/client"
)

// revertVolume takes a snapshot of the trial's detached volume, reverts the volume to it, and deletes
// the snapshot. The volume's new file then has to hold the trial's mark, and has to be its only one.
func revertVolume(ctx context.Context, p *trial) error { return revertVolumeAfter(ctx, p) }

// revertVolumeAfter is revertVolume with steps between the snapshot and the revert.
func revertVolumeAfter(ctx context.Context, p *trial, between ...step) error {
	base := "/volume/v3/" + p.api().project
	var n struct{ Snapshot struct{ ID, Status string } }
	if err := p.api().post(ctx, base+"/snapshots", map[string]any{"snapshot": map[string]any{"volume_id": p.extra}}, &n); err != nil {
		return err
	}
	path := base + "/snapshots/" + n.Snapshot.ID
	await := func(want string) error { // "" means that the snapshot is gone.
		return p.runner.cluster.poll(ctx, func() error {
			err := p.api().get(ctx, path, &n)
			if client.IsMissing(err) && want == "" {
				return nil
			}
			if err == nil && n.Snapshot.Status != want {
				err = fmt.Errorf("snapshot %s is %s", n.Snapshot.ID, n.Snapshot.Status)
			}
			return err
		})
	}
	if err := await("available"); err != nil {
		return err
	}
	if err := p.takeSteps(ctx, between...); err != nil {
		return err
	}
	revert := map[string]any{"revert": map[string]any{"snapshot_id": n.Snapshot.ID}}
	if err := p.api().post(ctx, base+"/volumes/"+p.extra+"/action", revert, nil); err != nil {
		return err
	}
	if err := volumeFree(ctx, p); err != nil {
		return err
	}
	if err := p.api().ask(ctx, http.MethodDelete, path, nil, nil); err != nil {
		return err
	}
	return await("")
}
