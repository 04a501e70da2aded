package backups

import (
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Only checkpoints and firmware state need the callback, for which the driver may pause the guest.
func TestCapture_AsksForTheMomentOnlyIfNeeded(t *testing.T) {
	for _, checkpoints := range []bool{false, true} {
		n := newTestNode(t)
		n.checkpoints = checkpoints
		n.addVolume("data")
		n.run()
		n.take(cluster.CreateBackup{ID: "b", Volume: "data", Force: true})
		n.stop()
		if r := n.request; (r.AtMoment != nil) != checkpoints || r.Checkpoints+len(r.Disks) != 1 {
			t.Errorf("with checkpoints %v, the request is %+v", checkpoints, r)
		}
	}
}

func TestCapture_FailsOnceIfACheckpointHangs(t *testing.T) {
	n := newTestNode(t)
	n.checkpoints, n.blocked, n.timing.moment = true, true, time.Millisecond
	n.addVolume("data")
	n.run()
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	if b := n.finished("b", cluster.BackupError, "did not take its snapshots"); b.Run.Attempts != 1 {
		t.Errorf("the guest was paused %d times", b.Run.Attempts)
	}
}

func TestCapture_DoesNotReadADomainFromBeforeARestore(t *testing.T) {
	n := newTestNode(t)
	n.outdated = cluster.Errorf(cluster.Unavailable, "the domain is being redefined")
	n.run()
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	n.finished("b", cluster.BackupError, "")
	n.stop()
	if len(n.request.Disks) != 0 {
		t.Errorf("the hypervisor was asked for %+v", n.request)
	}
}
