package mirror

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// EndDiskMirror implements virt.MirrorEnder. Like QEMU, it needs answers to the disk's writes.
func (g *guest) EndDiskMirror(_ context.Context, _ cluster.InstanceID, id virt.DiskID) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := g.disks[id]
	if d.mirror != nil && d.mirror.done() < d.written {
		return virt.ErrUnavailable
	}
	if d.mirror != nil {
		close(d.mirror.quit)
		d.mirror = nil
	}
	return nil
}

// A volume is extended while the guest writes, and then detached. The replica is not current in
// between, has every acknowledged write whenever it is, and is the same one throughout.
func TestSender_FollowsChangesOfVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		before := *w.instance().Replica
		w.extendInOlderCluster()
		w.goOn(10 * time.Second)
		w.is("while the volume grows", cluster.ReplicaBuilding)
		v, _ := w.Local().Volume(data)
		w.must(&cluster.ReportVolumes{Node: here, Volumes: []cluster.VolumeReport{{ID: data, Generation: v.Generation, SizeGiB: 2}}})
		w.goOn(10 * time.Second)
		w.is("after it has grown", cluster.ReplicaCurrent)
		if c, _ := w.instance().Replica.Copy(data); c.SizeGiB != 2 || c.New || c.Place == before.Volumes[0].Place {
			t.Errorf("its copy is %+v", c)
		}
		w.detach()
		w.goOn(10 * time.Second)
		w.is("after the detach", cluster.ReplicaCurrent)
		if r := w.instance().Replica; r.Epoch != before.Epoch || len(r.Volumes) > 0 {
			t.Errorf("the replica was %+v, and is %+v", before, *r)
		}
	})
}

// A report that the replica is current was made before a volume joined it, and is refused.
func TestReportReplica_DoesNotCoverAVolumeThatCameLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.underWay()()
		w.extendInOlderCluster()
		known := *w.instance().Replica
		current := func(round uint64) *cluster.Error {
			return w.apply(&cluster.ReportReplica{Node: here, ID: vm, Epoch: w.instance().Epoch, Replica: known.Epoch,
				Round: round, Changes: known.Changes, State: cluster.ReplicaCurrent}).Err
		}
		if current(known.Round) == nil {
			t.Error("the replica is current without the volume")
		}
		v, _ := w.Local().Volume(data)
		w.must(&cluster.ReportVolumes{Node: here, Volumes: []cluster.VolumeReport{{ID: data, Generation: v.Generation, SizeGiB: 2}}})
		if r := w.instance().Replica; !hasNewVolume(r) || current(r.Round) == nil {
			t.Errorf("the replica is %+v", *w.instance().Replica)
		}
	})
}

// extendInOlderCluster extends the volume beside a node that cannot grow a copy, so the copy is replaced.
func (w *world) extendInOlderCluster() {
	older := hypervisor("6a3c8a52-0000-4000-8000-000000000003", "n3", "192.0.2.3")
	older.Commands = 15
	w.must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "u", Hash: cluster.Hash{2}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	w.must(&cluster.EnrolNode{Token: "u", Secret: cluster.Hash{2}, Node: older})
	w.must(&cluster.ExtendVolume{ID: data, SizeGiB: 2, InUse: true})
}
