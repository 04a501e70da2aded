package lead

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A drained node has a detached volume and its snapshot. The snapshot waits until the volume has
// left, and then goes to the same node.
func TestDrain_SnapshotFollowsItsVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		b.enrolThird()
		b.freeVolume(nil)
		b.apply(&cluster.CreateVolumeSnapshot{Snapshot: cluster.VolumeSnapshot{ID: "s", Volume: "v", Project: "p1", User: "u1"}})
		b.apply(&cluster.ReportVolumes{Node: soleNode, Snapshots: []cluster.SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
		next := func() cluster.NodeID { n, _ := b.View().Snapshot("s"); return n.File.Next }
		b.setDraining(soleNode, true)
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		to := b.fileOf("v").Next
		if to.Node == "" || next() != "" {
			t.Fatalf("the volume is moving to %q, and the snapshot to %q", to.Node, next())
		}
		b.apply(&cluster.ReportVolumes{Node: to.Node, Volumes: []cluster.VolumeReport{{ID: "v", Came: to.Place}}})
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if next() != to.Node {
			t.Errorf("the volume is on %q, and the snapshot is moving to %q", to.Node, next())
		}
	})
}
