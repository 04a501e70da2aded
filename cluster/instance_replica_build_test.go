package cluster

import (
	"slices"
	"testing"
)

// Four builds leave one node. The two most urgent share its speed limit, and the others move up as those
// end or lose their node.
func TestBuildQueue_RunsTheMostUrgentBuilds(t *testing.T) {
	w := twins(t)
	w.placed("n2")
	for id, metadata := range map[string]map[string]string{
		"plain": {}, "low": {KeyHA: "true", KeyHAPriority: "10"}, "high": {KeyHA: "true", KeyHAPriority: "90"},
	} {
		o := create(id, first)
		metadata[KeyReplicas], o.Spec.Metadata = "2", metadata
		w.do(o)
		w.says(InstanceID(id), PowerRunning)
		w.do(&PlaceReplica{ID: InstanceID(id), Epoch: w.instance(id).Epoch, Node: "n3"})
	}
	var q BuildQueue
	check := func(mibps, spare int64, want ...int) {
		t.Helper()
		v := w.s.View()
		got := []int{q.Place(v, "high"), q.Place(v, "a"), q.Place(v, "low"), q.Place(v, "plain")}
		if !slices.Equal(got, want) || q.Speed(v, first, "n2") != mibps<<20 || q.SpareSpeed(v, first, "n2") != spare<<20 {
			t.Errorf("the places are %v, and the speeds %d and %d", got, q.Speed(v, first, "n2"), q.SpareSpeed(v, first, "n2"))
		}
	}
	check(0, 20, 0, 0, 1, 2) // By default, builds have no limit.
	settings := w.s.View().Settings()
	settings.ReplicaBuilds.MiBps = 200
	w.do(&PutSettings{Settings: settings})
	check(100, 20, 0, 0, 1, 2)
	w.replicaIs(ReplicaCurrent)
	w.replicaIs(ReplicaBuilding) // A catch-up takes no slot.
	check(100, 20, 0, 0, 0, 1)
	w.do(&LoseNode{Node: "n3", Term: "t1"})
	check(200, 200, 0, 0, 0, 0)
}

// A build that has started cannot be created again, and a late report does not change a current replica.
func TestReportReplicaBuild_AppliesOnlyWhileItBuilds(t *testing.T) {
	w := twins(t)
	w.placed("n2")
	report := &ReportReplicaBuild{Node: first, ID: "a", Replica: w.instance("a").Replica.Epoch, Progress: BuildProgress{Total: 1, Left: 2}}
	w.refuse(report, Invalid, "out of range")
	report.Progress.Total = 3
	w.do(report)
	if r := w.instance("a").Replica; r.Anew() || r.Build.Progress != report.Progress {
		t.Errorf("the replica is %+v", r)
	}
	w.replicaIs(ReplicaCurrent)
	w.refuse(report, Stale, "not being built")
}

// A volume's copy grows in place, and is current only afterwards. If the volume does not grow, it is stale.
func TestReplica_GrowsWithItsVolume(t *testing.T) {
	for _, fails := range []bool{false, true} {
		w := shelves(t)
		w.do(&PlaceReplica{ID: "a", Epoch: 1, Node: "n2", Whole: true})
		old := w.replicaIs(ReplicaCurrent)
		w.do(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true})
		in := w.instance("a")
		r := in.Replica
		if r.State != ReplicaBuilding || r.Anew() || r.Volumes[0].Place != old.Volumes[0].Place || w.s.View().Allocated("n2").DiskGiB != 15 ||
			len(in.Copies.Kept) != 1 || in.Copies.Kept[0].Volumes[0].SizeGiB != 4 {
			t.Fatalf("the replica is %+v, and the kept copies are %+v", r, in.Copies.Kept)
		}
		current := &ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: r.Epoch, Round: r.Round, Changes: r.Changes, State: ReplicaCurrent}
		w.refuse(current, Stale, "being changed")
		if fails {
			w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Error: "full"}}})
			w.stale("after the failure", "volume v")
			continue
		}
		w.made("v")
		w.do(current)
	}
}
