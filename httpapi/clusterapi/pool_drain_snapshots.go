package clusterapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// A leftSnapshot is a snapshot of a server or a volume that stays in a pool when its disks leave.
type leftSnapshot struct {
	name   string
	delete cluster.Op // nil: it is being deleted
}

func lastWord(text string) string { return text[strings.LastIndex(text, " ")+1:] }

// leftSnapshots returns the snapshots in a drain's pool that can be deleted by themselves. Those of
// images, templates and volume groups cannot. A drain on one node leaves out what it has only a copy of,
// and what is following its server or its volume to another node.
func leftSnapshots(view *cluster.View, d *cluster.PoolDrain) (all []leftSnapshot) {
	pool, _ := view.Pool(d.Pool)
	covers := func(node cluster.NodeID) bool { return d.Node == "" || d.Node == node }
	for what := range view.PoolContents(pool, d.Node) {
		id := lastWord(what)
		var left leftSnapshot
		if n, ok := view.ServerSnapshot(id); ok && covers(n.Files.At.Node) {
			if left.name = n.Name; n.Status != cluster.ServerSnapshotDeleted {
				left.delete = &cluster.DeleteServerSnapshot{ID: n.ID}
			}
			if in, ok := view.Instance(n.Server); ok && in.Node != "" && !covers(in.Node) {
				continue
			} else if ok {
				left.name += " of server " + in.Spec.Name
			}
		} else if n, ok := view.Snapshot(cluster.SnapshotID(id)); ok && covers(n.File.Node) && n.For == nil && n.GroupSnapshot() == "" {
			if left.name = cmp.Or(n.Name, id); !n.File.Remove {
				left.delete = &cluster.DeleteVolumeSnapshot{ID: n.ID}
			}
			if v, ok := view.Volume(n.Volume); n.File.Next != "" && !covers(n.File.Next) || ok && v.Home() != "" && !covers(v.Home()) {
				continue
			} else if ok {
				left.name += " of volume " + cmp.Or(v.Name, string(v.ID))
			}
		} else {
			continue
		}
		all = append(all, left)
	}
	return all
}

// withSnapshotName adds what is needed to delete a snapshot to a text that ends in its ID.
func withSnapshotName(view *cluster.View, text string) string {
	if n, ok := view.ServerSnapshot(lastWord(text)); ok {
		if in, ok := view.Instance(n.Server); ok {
			return fmt.Sprintf("%s (%s of server %s)", text, n.Name, in.Spec.Name)
		}
	}
	if n, ok := view.Snapshot(cluster.SnapshotID(lastWord(text))); ok && n.For != nil {
		if img, ok := view.Image(n.For.Image); ok {
			return fmt.Sprintf("%s (of the image or template %s)", text, img.Name)
		}
	}
	return text
}

var DeleteLeftSnapshots = route("POST /storage-pools/{pool}/delete-snapshots?node", forAdmins, classWrite, (*call).deleteLeftSnapshots,
	spec{status: http.StatusAccepted, summary: "Delete the snapshots that a finished drain has left"})

// deleteLeftSnapshots is refused until the disks have left, so a drain that fails costs no snapshot.
func (c *call) deleteLeftSnapshots() (PoolDrain, error) {
	d, err := c.findPoolDrain(c.r.URL.Query().Get("node"))
	if err != nil {
		return PoolDrain{}, err
	}
	if d.Finished == 0 || len(c.view.PlanPoolDrain(d)) > 0 { // A built-in pool can get new disks.
		return PoolDrain{}, cluster.Errorf(cluster.Conflict, "The pool %s still has disks, so no snapshot was deleted. Repeat this once it is drained.", d.Pool)
	}
	all := leftSnapshots(c.view, d)
	var refused []string
	var first error
	for _, left := range all {
		if left.delete == nil {
			continue
		}
		if _, err := c.change(left.delete); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			refused, first = append(refused, left.name), cmp.Or(first, err)
		}
	}
	if first != nil {
		return PoolDrain{}, cluster.Errorf(cluster.CodeOf(first), "%d of %s could not be deleted: %s. %v",
			len(refused), counted(len(all), "snapshot"), someNames(refused), first)
	}
	return renderPoolDrain(c.view, d), nil
}
