package cluster

import (
	"slices"
	"strings"
	"testing"
)

func (w *testCluster) claims(id InstanceID, node NodeID, epoch uint64) {
	w.t.Helper()
	w.do(&ReportInstances{Node: node, Reports: []InstanceReport{{ID: id, Epoch: epoch, Claim: true}}})
}

// withdraws asks to take an instance from the first node, and reports whether that happened.
func (w *testCluster) withdraws(id InstanceID) bool {
	w.t.Helper()
	return len(w.do(&WithdrawInstances{Node: first, Instances: []InstanceID{id}}).IDs) == 1
}

// A claim and a withdrawal race. Whichever is committed first wins, and the other has no effect.
func TestClaim_OnlyOneOfClaimAndWithdrawalTakesEffect(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.do(create("claimed", first))
	w.claims("claimed", first, w.instance("claimed").Epoch)
	if w.withdraws("claimed") || w.instance("claimed").Node != first {
		t.Error("an instance was taken from the node that had claimed it")
	}

	w.do(create("a", first))
	epoch := w.instance("a").Epoch
	if !w.withdraws("a") || !w.instance("a").WaitsForNode() {
		t.Fatalf("an unclaimed instance was not withdrawn: %+v", w.instance("a"))
	}
	w.claims("a", first, epoch)
	w.do(w.place("a", "n2"))
	w.claims("a", first, epoch)
	w.claims("a", "n2", epoch)
	in := w.instance("a")
	if _, hold := in.Desired(); hold || in.Node != "n2" || !in.Unclaimed() {
		t.Errorf("the second node should be free to claim it: node %s, %+v", in.Node, in.Mode)
	}
	if got := w.actions("a"); strings.Contains(got, resultError) {
		t.Errorf("a create that continues on another node is recorded as failed: %s", got)
	}
	if grave, ok := w.s.View().Tombstone(first, "a"); !ok || grave.Epoch != epoch {
		t.Errorf("the first node may not remove what it built: %+v", grave)
	}
}

// A new local volume starts over on the next node. A volume that has data keeps its server there.
func TestClaim_OnlyVolumesWithoutDataFollowAWithdrawal(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	for _, id := range []string{"empty", "filled"} {
		o := create(id, first)
		o.Items[0].Volumes = []NewVolume{{
			New: &Volume{ID: VolumeID(id), SizeGiB: 1, Type: DefaultVolumeType}, Attachment: Attachment{ID: AttachmentID(id)},
		}}
		w.do(o)
	}
	w.made("filled")
	if w.withdraws("filled") {
		t.Error("an instance was separated from the data of its volume")
	}
	before := w.volume("empty")
	if !w.withdraws("empty") {
		t.Fatal("a volume without data kept its instance on the node")
	}
	w.do(w.place("empty", "n2"))
	w.at("empty", "n2", "")
	w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "empty", Generation: before.Generation, SizeGiB: 1}}})
	if f := w.volume("empty").File; f.SizeGiB != 0 || f.Place == before.File.Place {
		t.Errorf("the first node's file was taken for the volume: %+v", f)
	}
	if left := w.left(first); !slices.Equal(left, []string{"empty"}) {
		t.Errorf("the first node may remove %v", left)
	}
}

// A shelved server is sent to a node that never claims it. It keeps its image and is placed again.
func TestClaim_AnUnshelveIsWithdrawn(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: anImage("i1", nil)})
	w.says("a", PowerShutdown)
	w.complete("a")
	w.gone("a", first)
	w.do(&UnshelveInstance{ID: "a", By: operator})
	w.do(w.place("a", first))
	if !w.withdraws("a") {
		t.Fatal("it was not withdrawn")
	}
	w.is("withdrawn", "a", "", VMOffloaded, TaskUnshelving, "")
	w.do(w.place("a", "n2"))
	w.claims("a", "n2", w.instance("a").Epoch)
	w.says("a", PowerRunning)
	w.is("unshelved", "a", "n2", VMActive, TaskNone, "")
}

// An instance is never withdrawn if its node may have started it without a claim in this log.
func TestClaim_NoWithdrawalWithoutCertainty(t *testing.T) {
	t.Run("placed while an old node was a member", func(t *testing.T) {
		w := newTestCluster(t)
		w.knows(first, commandSet11-1)
		w.do(create("a", first))
		w.knows(first, CommandVersion)
		if w.withdraws("a") {
			t.Error("it was withdrawn")
		}
	})
	t.Run("after a quorum recovery", func(t *testing.T) {
		w := newTestCluster(t)
		w.enrol("n2", "192.0.2.2")
		w.do(create("a", first))
		w.do(&RecoverCluster{ID: "r1", Leader: "n2", Silent: []NodeID{first}})
		if w.withdraws("a") {
			t.Error("it was withdrawn")
		}
	})
}
