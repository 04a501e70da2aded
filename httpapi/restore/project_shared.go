package restore

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file restores a volume that several servers share only once. It comes with the server whose
// backup is the newest. The others are created when it has its data, by a repetition of the restore.

var errAwaitsVolume = errors.New("a shared volume is being restored")

// ensureServers restores the servers, those with newer backups first. The items are in the saved order.
func (r *projectRestore) ensureServers() []Item {
	newestFirst := slices.Clone(r.servers)
	slices.SortStableFunc(newestFirst, func(a, b *cluster.Backup) int { return cluster.CompareTaken(b, a) })
	items, refused := make([]Item, len(r.servers)), map[cluster.VolumeID]string{}
	for _, b := range newestFirst {
		item := r.ensureServer(b, refused)
		for _, v := range b.Saved.Volumes {
			if item.Err != nil && v.Traits.Multiattach {
				refused[v.ID] = cmp.Or(refused[v.ID], b.Saved.Server.Spec.Name)
			}
		}
		items[slices.Index(r.servers, b)] = item
	}
	return items
}

// shareVolumes gives a new server the multiattach volumes that the project has already. refused names,
// for each saved volume, the server that should have restored it and could not be created.
func (r *projectRestore) shareVolumes(op *cluster.RestoreServerBackup, b *cluster.Backup, refused map[cluster.VolumeID]string) error {
	for i, saved := range b.Saved.Volumes {
		if !saved.Traits.Multiattach {
			continue
		}
		name := cmp.Or(saved.Name, string(saved.ID))
		switch v, exists := r.findVolume(string(saved.ID)); {
		case !exists && refused[saved.ID] != "":
			return cluster.Errorf(cluster.Conflict, "Its volume %s comes with the server %s, which was not created.", name, refused[saved.ID])
		case !exists:
		case v.Unrestored() && v.Restore == "":
			return cluster.Errorf(cluster.Conflict, "Its volume %s could not be restored. Delete that, and run the restore again.", name)
		case v.Restore != "":
			r.note("The server %s waits for the shared volume %s. Unless the command waits too, run the restore again when that volume is restored.", op.Server.Name, name)
			return errAwaitsVolume
		default:
			op.Server.Volumes[i].New, op.Server.Volumes[i].Existing = nil, v.ID
		}
	}
	return nil
}
