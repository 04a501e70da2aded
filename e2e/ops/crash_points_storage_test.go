package ops

import (
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// retypeDataVolume moves a volume to the shared directory. The guest must find all that it wrote before.
func retypeDataVolume(sc *crashCluster, p *trial) error {
	body := harness.Object{"os-retype": harness.Object{"new_type": audit.SharedType, "migration_policy": "on-demand"}}
	err := p.run(p.attachStep(sc), p.detachStep(), operation{"retype it", postRequest(p.volumePath()+"/action", body), nil, func() error {
		now, err := p.shown(p.volumePath())
		if err == nil && (now.Type != audit.SharedType || now.Status != "available") {
			err = fmt.Errorf("it is %+v", now)
		}
		return err
	}})
	if err != nil {
		return err
	}
	return p.run(p.attachStep(sc), p.detachStep(), p.deleteStep(p.volumePath()))
}

// moveDataSnapshot takes a snapshot of a volume on another node, drains that node until the snapshot
// has left, and reverts the volume to it. The guest must find all that it wrote before.
func moveDataSnapshot(sc *crashCluster, p *trial) error {
	away, action := p.Other(p.home).Name(), p.volumePath()+"/action"
	node := "/cluster/v1/nodes/" + away
	var saved struct{ Snapshot struct{ ID string } }
	snapshot := func() string { return "/volume/v3/snapshots/" + saved.Snapshot.ID }
	available := func() error { return errors.Join(p.is(snapshot(), "available"), p.dataVolumeIs("available", 0)) }
	err := p.run(p.attachStep(sc), p.detachStep(),
		operation{"send it away", postRequest(action, harness.Object{"os-migrate_volume": harness.Object{"host": away}}), nil,
			func() error { return p.dataVolumeOn(away) }},
		operation{"save it", postRequest("/volume/v3/snapshots", harness.Object{"snapshot": harness.Object{"volume_id": p.dataVolume}}), &saved, available},
		operation{"drain its node", postRequest(node+"/drain", harness.Object{}), nil, func() error {
			var got struct{ Node clusterapi.Node }
			err := getAny(p.Cluster, p.Ctx, node, &got)
			if d := got.Node.Drain; err == nil && (d == nil || d.Volumes > 0) {
				err = fmt.Errorf("the drain is at %+v", d)
			}
			return err
		}},
		operation{"end the drain", postRequest(node+"/undrain", harness.Object{}), nil, available})
	if err != nil {
		return err
	}
	revert := postRequest(action, harness.Object{"revert": harness.Object{"snapshot_id": saved.Snapshot.ID}})
	return p.run(operation{"revert it", revert, nil, available}, p.deleteStep(snapshot()), p.attachStep(sc), p.detachStep(), p.deleteStep(p.volumePath()))
}
