package backups

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
)

// ManifestsIn returns the IDs of the manifests that the catalog has for a target.
func ManifestsIn(view *cluster.View, target *cluster.BackupTarget) map[string]bool {
	known := map[string]bool{}
	for b := range view.Backups(cluster.BackupQuery{Target: target.ID}) {
		known[b.Stored.Manifest], known[b.Run.Manifest] = true, true
	}
	for b := range view.Backups(cluster.BackupQuery{Target: target.ID, Status: cluster.BackupDeleted}) {
		known[b.Stored.Manifest] = true
	}
	return known
}

// Unreadable returns the IDs of the manifests on a target that the catalog lacks and that cannot be read.
func (Targets) Unreadable(ctx context.Context, view *cluster.View, target *cluster.BackupTarget) (ids []string, _ error) {
	r, err := Open(ctx, view, target)
	if err != nil {
		return nil, unusableTarget(err)
	}
	defer r.Close()
	known := ManifestsIn(view, target)
	_, unreadable, err := r.ListExcept(ctx, func(id string) bool { return known[id] || view.ManifestAbandoned(target.ID, id) })
	if err != nil {
		return nil, unusableTarget(err)
	}
	for _, p := range unreadable {
		ids = append(ids, p.ID)
	}
	return ids, nil
}
