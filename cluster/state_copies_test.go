package cluster

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// unjustifiedRecovery reports a loss that a command has ended without a good source or an operator's
// confirmation. It reads the records, and does not ask the judge.
func unjustifiedRecovery(before, after *View, op Op) error {
	for old := range values(&tablesOf(before).volumes) {
		v, ok := after.Volume(old.ID)
		if !ok || old.File.LostAt == 0 && old.File.Old == 0 || v.File.LostAt != 0 || v.File.Old != 0 || !before.AllKnow(commandSet18) {
			continue
		}
		switch o := op.(type) {
		case *UpdateVolume:
			if o.Status == VolumeAvailable || o.Status == VolumeInUse || o.Status == VolumeAttaching {
				continue
			}
		case *RecoverInstance, *RevertVolume:
			continue
		}
		if v.File.Edition == old.File.Edition && !slices.Contains(goodSources(before, old), v.File.At()) {
			return fmt.Errorf("volume %s was lost with %+v, and is whole with %+v", v.ID, old.File, v.File)
		}
	}
	return nil
}

// goodSources returns the locations that have, or are getting, data which is not from a volume's file.
func goodSources(view *View, v *Volume) []VolumePlace {
	t, all := tablesOf(view), []VolumePlace{v.File.Copy.At()}
	if v.File.Whole {
		all = append(all, v.File.Next)
	}
	for in := range values(&t.instances) {
		for r := range in.replicas() {
			if c, ok := r.Copy(v.ID); ok && (r.State == ReplicaCurrent || r.Recovers != 0) {
				all = append(all, VolumePlace{r.Node, c.Place})
			}
		}
	}
	for r := range values(&t.backupRestores) {
		for _, d := range r.Volumes {
			all = append(all, VolumePlace{r.Node, d.Place})
		}
	}
	for c := range t.setAsideCopiesOf(string(v.ID)) {
		all = append(all, VolumePlace{c.Copy.Node, c.Recovery.Place})
	}
	for n := range values(&t.snapshots) {
		all = append(all, VolumePlace{n.File.Node, n.File.RevertPlace})
	}
	for f := range values(&t.orphanedFiles) {
		if f.Volume == v.ID && f.Whole {
			all = append(all, VolumePlace{f.Node, f.Place})
		}
	}
	return slices.DeleteFunc(all, func(p VolumePlace) bool { return p.Node == "" || p == v.File.At() })
}

func (w *testCluster) loseV() { w.do(lostCopy(w.volume("v").File.At())) }

// stoppedWithV has the stopped server a without HA, its volume v, and as many copies as asked for.
func stoppedWithV(t *testing.T, copies int) *testCluster {
	w := twins(t)
	w.has("v")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: fmt.Sprint(copies)}})
	if copies > 1 {
		w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
		w.replicaIs(ReplicaCurrent)
	}
	if copies > 2 {
		w.do(w.placeThird("n3"))
		w.do(w.thirdIs(ReplicaCurrent))
	}
	w.do(someBackupTarget("t"))
	w.stopA()
	return w
}

// badCopies are the ways in which the copy in use of the server a and its volume v can be bad.
var badCopies = map[string]struct {
	copies    int
	spoil     func(w *testCluster)
	want      CopyCondition
	good      NodeID // that has a good copy
	starts    bool   // nothing says that this copy is the wrong one, or the guest does without it
	ownIsGood bool
}{
	"lost": {copies: 1, want: CopyLost, ownIsGood: true, spoil: (*testCluster).loseV},
	"lost under 0.5.0": {copies: 1, want: CopyLost, ownIsGood: true, spoil: func(w *testCluster) {
		w.setCommands(commandSet18 - 1)
		w.loseV()
		w.setCommands(commandSet18)
	}},
	"outdated": {copies: 1, want: CopyOutdated, starts: true, ownIsGood: true, spoil: func(w *testCluster) {
		v := w.volume("v").Clone()
		v.File.Old, v.Status, v.Fault = w.now, VolumeError, "Only a replica is left."
		w.s.volume().putVolume(v)
		w.do(&UpdateInstance{ID: "a", Description: new("publishes the view")})
	}},
	"lost beside a replica": {copies: 2, want: CopyLost, good: "n2", spoil: (*testCluster).loseV},
	"damaged": {copies: 2, want: CopyDamaged, good: "n2", spoil: func(w *testCluster) {
		w.do(w.damage(ReportDiskDamage{Stopped: true}))
	}},
	"damaged volume": {copies: 2, want: CopyLost, good: "n2", spoil: func(w *testCluster) {
		w.do(w.damage(ReportDiskDamage{Stopped: true, Volume: "v"}))
	}},
	"damaged without a replica": {copies: 1, want: CopyDamaged, spoil: func(w *testCluster) {
		w.do(w.damage(ReportDiskDamage{}))
	}},
	"changed": {copies: 2, want: CopyChanged, good: "n2", spoil: func(w *testCluster) {
		w.do(w.damage(ReportDiskDamage{Stopped: true, Changed: true}))
	}},
	"outvoted by a copy and its copy": {copies: 3, want: CopyDisputed, starts: true, spoil: func(w *testCluster) {
		w.scrubFinds(ScrubFinding{Kind: FindingOutvoted, Node: first, Disk: "v"})
	}},
	"disputed": {copies: 2, want: CopyDisputed, starts: true, spoil: func(w *testCluster) {
		w.scrubFinds(ScrubFinding{Kind: FindingUndecided, Disk: "v"})
	}},
}

func forEachBadCopy(t *testing.T, test func(t *testing.T, name string, spoiled func() *testCluster)) {
	for name, c := range badCopies {
		t.Run(name, func(t *testing.T) {
			test(t, name, func() *testCluster {
				w := stoppedWithV(t, c.copies)
				c.spoil(w)
				return w
			})
		})
	}
}

// Each command that reads a disk works on a good copy, and on a bad one is refused or reads the good one.
func TestCopies_NothingIsStartedCopiedOrSavedFromABadOne(t *testing.T) {
	clone := someVolume("clone")
	clone.Volume.Source, clone.Volume.SizeGiB = &VolumeSource{Volume: "v"}, 10
	image := Image{ID: "i", Owner: home, Name: "i", Status: ImageQueued, Visibility: Private, Format: ImageFormat{Disk: "raw", Container: "bare"}}
	readers := map[string]Op{
		"start":           &SetPower{ID: "a", Wanted: WantOn},
		"hard reboot":     &SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard},
		"server backup":   &CreateBackup{ID: "b", Server: "a"},
		"volume backup":   &CreateBackup{ID: "b", Volume: "v", Force: true},
		"server snapshot": &CreateServerSnapshot{ID: "s", Server: "a", Name: "s"},
		"volume snapshot": &CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}, Force: true},
		"clone":           clone,
		"upload":          &UploadVolume{ID: "v", Image: image, Force: true},
		"image":           &BeginCapture{ID: "a", By: operator, Operation: "o", What: OpSnapshot, Image: image},
	}
	for _, op := range readers {
		stoppedWithV(t, 2).do(op)
	}
	forEachBadCopy(t, func(t *testing.T, name string, spoiled func() *testCluster) {
		c, w := badCopies[name], spoiled()
		if got := w.s.View().Primary(w.volume("v")); got.Condition != c.want || !w.s.View().Primary(w.instance("a")).Suspect() {
			t.Errorf("the volume is judged as %+v, and the server as %+v", got, w.s.View().Primary(w.instance("a")))
		}
		for reader, op := range readers {
			w := spoiled()
			err := w.apply(Command{Op: op}).Err
			_, starts := op.(*SetPower)
			_, saves := op.(*CreateBackup)
			switch {
			case starts && c.starts, reader == "image" && c.ownIsGood, saves && c.good != "":
				if err != nil {
					t.Errorf("%s is refused: %s", reader, err.Message)
				} else if saves && (w.backup("b").Run.Node != c.good || w.s.View().PlanBackup(w.backup("b")).Replica == nil) {
					t.Errorf("%s reads %+v", reader, w.s.View().PlanBackup(w.backup("b")))
				}
			case err == nil:
				t.Errorf("%s is accepted", reader)
			}
		}
	})
}

// aimAtV sets every field of an op that names a server, a volume or a node.
func aimAtV(v reflect.Value, node NodeID) {
	switch target := v.Addr().Interface().(type) {
	case *InstanceID:
		*target = "a"
	case *VolumeID:
		*target = "v"
	case *NodeID:
		*target = node
	case *By:
		*target = operator
	case *OperationID:
		*target = "o"
	}
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		if v.Field(i).CanSet() {
			aimAtV(v.Field(i), node)
		}
	}
}

// Every command is aimed at a bad copy. The copy stays bad unless another one has taken its place, or an
// operator has accepted it. The fixture checks each end of a loss, too.
func TestCopies_NoCommandMakesABadOneGood(t *testing.T) {
	forEachBadCopy(t, func(t *testing.T, name string, spoiled func() *testCluster) {
		w := spoiled()
		ops := []Op{&UpdateVolume{ID: "v", Status: VolumeMaintenance}, &UpdateVolume{ID: "v", Status: VolumeReserved},
			&RebuildInstance{ID: "a", By: operator, Image: disk}, &BeginMove{ID: "a", By: operator, Operation: "o", What: OpMigrate}}
		for _, c := range schema.commands {
			for _, node := range []NodeID{first, "n2"} {
				if c.newOp != nil {
					ops = append(ops, c.newOp())
					aimAtV(reflect.ValueOf(ops[len(ops)-1]).Elem(), node)
				}
			}
		}
		accepted, before := 0, w.s.View()
		old, _ := before.Volume("v")
		for _, op := range ops {
			fork := before.Fork()
			if fork.Try(op) != nil {
				continue
			}
			accepted++
			after := fork.View()
			if err := unjustifiedRecovery(before, after, op); err != nil {
				t.Errorf("after %s: %v", op.Kind(), err)
			}
			v, exists := after.Volume("v")
			_, chosen := op.(*RecoverInstance)
			ownMark := old.File.LostAt != 0 || old.File.Old != 0
			ends := slices.Contains([]Kind{new(DeleteInstance).Kind(), new(RebuildInstance).Kind(), new(DetachVolume).Kind()}, op.Kind()) && !ownMark // The mark was the server's.
			if exists && !chosen && !ends && v.File.At() == old.File.At() && !after.Primary(v).Suspect() {
				t.Errorf("after %s the volume is %+v", op.Kind(), after.Primary(v))
			}
		}
		if accepted < 20 {
			t.Errorf("only %d commands were accepted", accepted)
		}
	})
}

// No bad copy is a dead end: after an operator's confirmation the server starts and is saved.
func TestCopies_AnOperatorCanAcceptEachBadOne(t *testing.T) {
	forEachBadCopy(t, func(t *testing.T, _ string, spoiled func() *testCluster) {
		w := spoiled()
		w.do(&RecoverInstance{ID: "a"})
		w.says("a", PowerRunning)
		if b := w.takeBackup(&CreateBackup{ID: "b", Server: "a"}); b.Status != BackupAvailable || w.status("v", VolumeInUse).Fault != "" {
			t.Errorf("the backup is %+v, and the volume %+v", b, w.volume("v"))
		}
	})
}

// The loss of a volume is reported while something reads it. What was read does not pass for good.
func TestLostVolume_SpoilsWhatIsBeingMadeOfIt(t *testing.T) {
	w := places(t)
	w.do(someBackupTarget("t"))
	w.do(&CreateBackup{ID: "b", Volume: "v"})
	report := w.startBackup("b")
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
	clone := someVolume("clone")
	clone.Volume.Source = &VolumeSource{Volume: "v"}
	w.do(clone)
	w.loseV()
	w.refuse(report, Stale, "changed")
	w.wantBackup("b", BackupError, "volume v is lost")
	w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	w.snap("s", SnapshotError)
	w.made("clone")
	if v := w.status("clone", VolumeError); !v.Lost() {
		t.Errorf("the clone is %+v", v)
	}
}

// A loss outlasts what has erased its former mark: a revert that fails, the arrival of a migration, and
// the rebuild of the server.
func TestLostVolume_OutlastsARevertAMigrationAndARebuild(t *testing.T) {
	for name, steps := range map[string]func(t *testing.T) *testCluster{
		"revert": func(t *testing.T) *testCluster {
			w := places(t)
			w.takeSnapshot("s", "v")
			w.do(&RevertVolume{ID: "v", Snapshot: "s"})
			w.loseV()
			report := w.revertReport("s")
			report.Snapshots[0].Error = "the snapshot is missing"
			w.do(report)
			return w
		},
		"migration": func(t *testing.T) *testCluster {
			w := shelves(t)
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpLive})
			w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n3"})
			w.loseV()
			w.advance("a", AdvanceOperation{Done: true})
			w.at("v", "n3", "")
			return w
		},
		"rebuild": func(t *testing.T) *testCluster {
			w := stoppedWithV(t, 2)
			w.loseV()
			w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := steps(t)
			if v := w.volume("v"); v.File.LostAt == 0 || !strings.Contains(v.Fault, "volume recover") {
				t.Errorf("the volume is %+v", v)
			}
		})
	}
}

// No replica is made of a lost file. One that 0.5.0 has made is given up, so that no failover ends the loss.
func TestLostVolume_HasNoReplica(t *testing.T) {
	w := shelves(t)
	w.placed("n2")
	w.loseV()
	w.stale("the file was lost during the build", "lost")
	if in := w.instance("a"); w.s.View().MayPlaceReplica(in) || !strings.Contains(w.s.View().Uncopied(in), "volume v is lost") {
		t.Errorf("another replica may be placed: %q", w.s.View().Uncopied(in))
	}

	w = shelves(t)
	w.setCommands(commandSet18 - 1)
	w.loseV()
	w.mirrored("n2")
	w.setCommands(commandSet18)
	w.stale("after the upgrade", "copy of a lost file")
}

// The pool with the files that a move has left loses its data. Nothing may go back to them.
func TestLostVolume_TheSourceOfAMoveIsNoGoodCopyAfterItsPoolWentBack(t *testing.T) {
	w := inPool(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n3"})
	w.advance("a", AdvanceOperation{Done: true})
	if len(tablesOf(w.s.View()).volumesLeftOn(w.instance("a"), first)) != 1 {
		t.Fatal("the source has no whole file")
	}
	w.do(&ReportLostCopy{At: VolumePlace{Node: first}, Pool: "ssd", Note: "its pool has lost all its data"})
	if left := tablesOf(w.s.View()).volumesLeftOn(w.instance("a"), first); len(left) != 0 {
		t.Errorf("the source still has %+v", left)
	}
}

// A new epoch ends the mark of a server. It must not take that of data which stays.
func TestCopies_ANewEpochEndsNoDamage(t *testing.T) {
	rebuild := &RebuildInstance{ID: "a", By: operator, Image: disk}
	t.Run("a scrub finds several disks", func(t *testing.T) {
		w := stoppedWithV(t, 2)
		w.scrubFinds(ScrubFinding{Kind: FindingUnreadable, Node: first, Disk: "root"}, ScrubFinding{Kind: FindingUnreadable, Node: first, Disk: "v"})
		w.do(rebuild)
		if c := w.s.View().Primary(w.volume("v")); c.Condition != CopyLost {
			t.Errorf("the volume is %+v", c)
		}
	})
	for name, op := range map[string]Op{"changed": rebuild, "damaged without a replica": &BeginMove{ID: "a", By: operator, Operation: "o", What: OpMigrate}} {
		t.Run(name, func(t *testing.T) {
			w := stoppedWithV(t, badCopies[name].copies)
			badCopies[name].spoil(w)
			w.refuse(op, Conflict, "server recover")
			w.do(&RecoverInstance{ID: "a"})
			w.says("a", PowerRunning)
			w.do(op)
		})
	}
}

func TestUpgrade_PromotesNoThirdCopyOfALostFile(t *testing.T) {
	w := shelves(t)
	w.setCommands(commandSet18 - 1)
	w.loseV()
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyHA: "true", KeyReplicas: "3"}})
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.do(w.placeThird("n3"))
	w.do(w.thirdIs(ReplicaCurrent))
	w.setCommands(commandSet18)
	for _, c := range w.s.View().Copies(w.instance("a")) {
		if c.Condition == CopyGood {
			t.Errorf("this copy is good: %+v", c)
		}
	}
}
