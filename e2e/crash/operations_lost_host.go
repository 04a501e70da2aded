package crash

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// lostHostOperations bring a server back from its backup after its host has lost power.
func lostHostOperations() []operation {
	save, failed := []step{{saveServer, "ACTIVE"}}, []string{"ERROR"}
	return []operation{
		{name: "restore-lost", action: "restoreBackup", before: save, do: step{restoreLost, "ACTIVE"},
			done: active, undone: failed, away: true, anew: true},
		{name: "replace-host", action: "restoreBackup", before: save, do: step{replaceHost, "ACTIVE"}, also: replacementEnded,
			done: active, undone: failed, away: true, anew: true, few: 1, points: crashpoint.BehindCommits},
	}
}

// addBackupTarget adds the directory to which lostHostOperations back up.
func addBackupTarget(ctx context.Context, t *testCluster) error {
	dir := filepath.Join(t.dir, "backups")
	target := map[string]any{"backup_target": map[string]any{"name": "directory", "dir": dir}}
	quota := map[string]any{"quota_set": map[string]any{"backups": -1, "backup_gigabytes": -1}}
	return errors.Join(os.Mkdir(dir, 0o700), t.api.post(ctx, "/cluster/v1/backup-targets", target, nil),
		t.api.ask(ctx, http.MethodPut, "/volume/v3/"+t.api.project+"/os-quota-sets/"+t.api.project, quota, nil))
}

func saveServer(ctx context.Context, p *trial) error {
	if err := p.api().post(ctx, "/cluster/v1/backups", map[string]any{"backup": map[string]any{"server": p.id}}, nil); err != nil {
		return err
	}
	return p.runner.cluster.poll(ctx, func() error { _, err := p.newestBackup(ctx); return err })
}

func (p *trial) newestBackup(ctx context.Context) (string, error) {
	var got struct {
		Point clusterapi.RestorePoint `json:"restore_point"`
	}
	err := p.api().get(ctx, "/cluster/v1/instances/"+p.id+"/restore-point", &got)
	return got.Point.BackupID, err
}

func evacuateLost(ctx context.Context, p *trial) error {
	// Another trial may have confirmed it. If nobody has, the evacuation is refused.
	_ = p.api().post(ctx, "/cluster/v1/nodes/"+p.host+"/confirm-dead", nil, nil)
	return act("evacuate", map[string]any{})(ctx, p)
}

func restoreLost(ctx context.Context, p *trial) error {
	backup, err := p.newestBackup(ctx)
	if err != nil {
		return err
	}
	// Another trial may have confirmed it. If nobody has, the restore is refused.
	_ = p.api().post(ctx, "/cluster/v1/nodes/"+p.host+"/confirm-dead", nil, nil)
	return p.api().post(ctx, "/cluster/v1/backups/"+backup+"/restore", map[string]any{"restore": map[string]any{"replace": true}}, nil)
}

// replaceHost keeps the node, which the next wave needs.
func replaceHost(ctx context.Context, p *trial) error {
	var got struct{ Replacement clusterapi.Replacement }
	if err := p.api().get(ctx, "/cluster/v1/nodes/"+p.host+"/replacement", &got); err != nil {
		return err
	}
	request := clusterapi.NewReplacement{Plan: got.Replacement.Plan, KeepNode: true}
	return p.api().post(ctx, "/cluster/v1/nodes/"+p.host+"/replace", map[string]any{"replacement": request}, nil)
}

func replacementEnded(ctx context.Context, p *trial) error {
	var got struct{ Replacement clusterapi.Replacement }
	err := p.api().get(ctx, "/cluster/v1/nodes/"+p.host+"/replacement", &got)
	if err == nil && got.Replacement.Status == "running" {
		err = fmt.Errorf("the replacement of its host is %+v", got.Replacement)
	}
	return err
}
