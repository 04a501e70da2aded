package crash

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const backups = "/cluster/v1/backups"

// restoreOperations start a server from its backup, in place.
func restoreOperations() []operation {
	own := operation{name: "restore-instantly", action: "restoreBackup", do: step{restoreInstantly, "ACTIVE"},
		done: active, anew: true, points: "restores/instant/"}
	volume := own
	volume.name, volume.volume = "restore-volume-instantly", true
	return []operation{own, volume}
}

func backupOf(ctx context.Context, p *trial) (clusterapi.Backup, error) {
	var list clusterapi.Backups
	if err := p.api().get(ctx, backups+"?server="+p.id, &list); err != nil {
		return clusterapi.Backup{}, err
	}
	if len(list.Backups) == 0 {
		return clusterapi.Backup{}, errors.New("the server has no backup")
	}
	return list.Backups[0], nil
}

func isAvailable(b clusterapi.Backup) error {
	if b.Status != "available" {
		return fmt.Errorf("its backup is %s, with the restores %+v %s", b.Status, b.Restores, b.Fault)
	}
	return nil
}

// restoreInstantly saves the server, restores it until its disks are complete, and deletes the backup. No
// fault may fail the restore.
func restoreInstantly(ctx context.Context, p *trial) error {
	if err := saveServer(ctx, p); err != nil {
		return err
	}
	b, err := backupOf(ctx, p)
	if err == nil {
		err = p.api().post(ctx, backups+"/"+b.ID+"/restore", map[string]any{"restore": map[string]any{"replace": true, "instant": true}}, nil)
	}
	if err == nil {
		err = p.runner.cluster.poll(ctx, func() (err error) {
			b, err = backupOf(ctx, p)
			return errors.Join(err, isAvailable(b))
		})
	}
	if err != nil {
		return err
	}
	if b.Fault != "" {
		return errors.New(b.Fault)
	}
	return p.api().ask(ctx, http.MethodDelete, backups+"/"+b.ID+"?purge=true", nil, nil)
}
