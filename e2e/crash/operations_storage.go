package crash

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// storageOperations move the data of volumes and snapshots to another backend or node.
func storageOperations() []operation {
	detached := []step{{makeVolume, ""}, {attachVolume, "ACTIVE"}, {volumeAttached, ""}, {detachVolume, "ACTIVE"}, {volumeFree, ""}}
	return []operation{
		{name: "retype-volume", action: "detach_volume", before: detached, do: step{retype(audit.SharedType), ""}, done: active, memory: true},
		{name: "recover-volume", action: "detach_volume", before: detached, do: step{recoverVolume, ""}, done: active, memory: true,
			points: "set-aside/"},
		{name: "retype-boot-volume", action: "start", before: []step{{act("os-stop", nil), "SHUTOFF"}}, do: step{retypeAndStart, ""},
			done: active, undone: stopped, volume: true, shared: true},
		{name: "move-volume-snapshot", action: "detach_volume", before: detached, do: step{moveVolumeSnapshot, ""}, done: active, memory: true,
			points: "volumes/take-snapshot/", few: 1}, // A drain would move the servers of other trials.
		{name: "rollback-replica", action: "rollbackSnapshot", before: []step{{askForReplica, ""}}, do: step{rollBackReplicated, "ACTIVE"},
			also: hasReplica, done: active, undone: active, anew: true},
		{name: "move-server-snapshot", action: "rollbackSnapshot", do: step{moveServerSnapshot, ""}, done: active, undone: active, anew: true,
			points: "snapshots/written"},
	}
}

// retype gives the trial's volume another type. None of the faults is a reason to abandon that.
func retype(to string) func(context.Context, *trial) error {
	return func(ctx context.Context, p *trial) error {
		body := map[string]any{"os-retype": map[string]any{"new_type": to, "migration_policy": "on-demand"}}
		if err := p.api().post(ctx, "/volume/v3/volumes/"+p.extra+"/action", body, nil); err != nil {
			return err
		}
		return p.runner.cluster.poll(ctx, func() error {
			v, err := p.volume(ctx)
			if files := p.runner.cluster.volumeFiles(p.extra); err == nil && (v.Type != to || len(files) != 1) {
				err = fmt.Errorf("volume %s is %s with the type %s and the files %q", v.ID, v.Status, v.Type, files)
			}
			return err
		})
	}
}

func retypeAndStart(ctx context.Context, p *trial) error {
	return p.takeSteps(ctx, step{retype(cluster.DefaultVolumeType), "SHUTOFF"}, step{act("os-start", nil), ""})
}

// moveVolumeSnapshot reverts a volume to a snapshot that a drain has moved, which checks its data.
func moveVolumeSnapshot(ctx context.Context, p *trial) error {
	return revertVolumeAfter(ctx, p, step{drainVolumes, "ACTIVE"})
}

// moveServerSnapshot rolls a server back to a snapshot that has followed it to another node.
func moveServerSnapshot(ctx context.Context, p *trial) error {
	return rollBackAfter(ctx, p, step{act("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"}), "ACTIVE"})
}

// drainVolumes drains the server's host until its volumes and snapshots have left.
func drainVolumes(ctx context.Context, p *trial) error {
	path := "/cluster/v1/nodes/" + p.home
	if err := p.api().post(ctx, path+"/drain", nil, nil); err != nil {
		return err
	}
	err := p.runner.cluster.poll(ctx, func() error {
		var got struct{ Node clusterapi.Node }
		err := p.api().get(ctx, path, &got)
		if d := got.Node.Drain; err == nil && (d == nil || d.Volumes > 0) {
			err = fmt.Errorf("the drain of %s is at %+v", p.home, d)
		}
		return err
	})
	return errors.Join(err, p.api().post(ctx, path+"/undrain", nil, nil))
}

// recoverVolume sets the volume's file aside by a retype, recovers the volume from it, and discards it.
// The trial then checks its mark.
func recoverVolume(ctx context.Context, p *trial) error {
	if err := retype(audit.SharedType)(ctx, p); err != nil {
		return err
	}
	t, path := p.runner.cluster, "/cluster/v1/volumes/"+p.extra
	var got clusterapi.DiskCopies
	before := t.volumeFiles(p.extra)
	if err := p.api().get(ctx, path+"/copies", &got); err != nil || len(got.SetAside) != 1 {
		return errors.Join(err, fmt.Errorf("the copies are %+v", got))
	}
	chosen := got.SetAside[0].ID
	if err := t.poll(ctx, func() error { // A change of the volume's owner cancels a recovery.
		got = clusterapi.DiskCopies{}
		err, files := p.api().get(ctx, path+"/copies", &got), t.volumeFiles(p.extra)
		if err != nil || got.Recovering == "" && got.Fault == "" && len(files) == 1 && files[0] != before[0] {
			return err
		}
		if got.Recovering == "" && len(files) == 1 {
			err = p.api().post(ctx, path+"/recover", clusterapi.ServerRecovery{Copy: chosen}, nil)
		}
		return errors.Join(err, fmt.Errorf("the volume has the files %q and the copies %+v", files, got))
	}); err != nil {
		return err
	}
	if err := p.api().ask(ctx, http.MethodDelete, path+"/copies/"+chosen, nil, nil); err != nil {
		return err
	}
	return t.poll(ctx, func() error {
		for _, n := range t.peers {
			if left, _ := filepath.Glob(filepath.Join(n.Dir, "set-aside", p.extra+"*")); len(left) > 0 { // The pattern is valid.
				return fmt.Errorf("the discarded copy %q is still there", left)
			}
		}
		return nil
	})
}
