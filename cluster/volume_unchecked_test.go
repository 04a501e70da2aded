package cluster

import (
	"strings"
	"testing"
)

// reportCheck reports as a node what it has found of the volume v.
func (w *testCluster) reportCheck(node NodeID, r CheckedFile) {
	w.t.Helper()
	r.Volume, r.Generation = "v", w.volume("v").Generation
	w.do(&ReportVolumes{Node: node, Checked: []CheckedFile{r}})
}

func (w *testCluster) filesToCheck(node NodeID) (n int) {
	for range w.s.View().FilesToCheck(node) {
		n++
	}
	return n
}

// The quorum is recovered without the node of a volume's second copy, and another copy is made. The node returns, and
// finds that a guest has written to its file. The volume is lost until an operator chooses, and the newer file is a choice.
func TestUncheckedFile_NewerCopyWaitsForAnOperator(t *testing.T) {
	for name, second := range map[string]func(*testCluster){
		"complete":   func(w *testCluster) { w.copies("n2") },
		"being made": func(w *testCluster) { w.do(&CopyVolume{ID: "v", Node: "n2"}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := vault(t)
			second(w)
			w.do(&RecoverCluster{ID: "r", Leader: first, Silent: []NodeID{"n2"}})
			w.copies("n3")
			w.reportCheck("n3", CheckedFile{})
			if w.filesToCheck("n2") != 1 || w.filesToCheck("n3") != 0 {
				t.Fatalf("the check is %+v", w.volume("v").File.Unchecked)
			}
			w.reportCheck("n2", CheckedFile{Newer: 1})
			v := w.status("v", VolumeError)
			copies := w.s.View().Copies(v)
			if len(copies) != 3 || !copies[0].Wrong() || !copies[1].Wrong() || copies[2].Node != "n2" || w.filesToCheck("n2") != 0 {
				t.Fatalf("the copies are %+v", copies)
			}
			aside := copies[2].SetAside.ID
			w.do(&RecoverVolume{ID: "v", Copy: aside})
			w.do(&FinishVolumeRecovery{Node: "n2", Copy: aside, Place: w.volume("v").File.Given})
			w.at("v", "n2", "")
			w.status("v", VolumeAvailable)
		})
	}
}

// A check ends without an alarm if the node finds nothing newer, or is removed.
func TestUncheckedFile_EndsQuietly(t *testing.T) {
	for _, end := range []func(*testCluster){
		func(w *testCluster) { w.reportCheck("n3", CheckedFile{}) },
		func(w *testCluster) { w.do(&RemoveNode{ID: "n3", Force: true}) },
	} {
		w := vault(t)
		w.copies("n3")
		w.do(&RecoverCluster{ID: "r", Leader: first, Silent: []NodeID{"n3"}})
		end(w)
		if u := w.status("v", VolumeAvailable).File.Unchecked; u != (UncheckedFile{}) {
			t.Errorf("the check is %+v", u)
		}
	}
}

// The state is restored from before the revert of a volume in Ceph. Once the restore is confirmed, a node finds the
// newer image. The volume gets that name, and needs a confirmation.
func TestUncheckedFile_RestoreFollowsANewerName(t *testing.T) {
	w := newTestCluster(t)
	w.cephPool("fast", first)
	w.do(poolVolume("v", "fast"))
	w.made("v")
	w.restored()
	w.reachPool("new", "fast", true)
	before := w.filesToCheck("new")
	w.do(&ConfirmRestore{By: By{User: root}})
	if after := w.filesToCheck("new"); before != 0 || after != 1 {
		t.Fatalf("%d files are to be checked before the confirmation, and %d after it", before, after)
	}
	w.reportCheck("new", CheckedFile{Missing: true, Newer: 1, Place: 2})
	if v := w.status("v", VolumeError); v.File.Place != 2 || !strings.Contains(v.Fault, "resetting the volume's state.") {
		t.Fatalf("the volume is at %+v: %s", v.File, v.Fault)
	}
	w.do(&UpdateVolume{ID: "v", Status: VolumeAvailable})
	if c := w.s.View().Primary(w.volume("v")); c.Wrong() {
		t.Errorf("the accepted file is %+v", c)
	}
}
