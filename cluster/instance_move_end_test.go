package cluster

import (
	"slices"
	"testing"
)

// A server has migrated with its volume, and cannot use the volume's file at the destination. A revert
// continues from the file at the source, and sets the other aside. A volume that can come back keeps its writes.
func TestRevert_ReturnsToTheSourcesFileOfAStrandedVolume(t *testing.T) {
	for name, fault := range map[string]func(*testCluster){
		"the pool fails":   func(w *testCluster) { w.poolFails("n2") },
		"the file is lost": func(w *testCluster) { w.do(lostCopy(w.volume("v").File.At())) },
		"the host is dead": func(w *testCluster) { w.do(&LoseNode{Node: "n2", By: operator}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestCluster(t)
			w.enrol("n2", "192.0.2.2")
			w.active("a")
			w.sizedPool("ssd", 50, "", first, "n2")
			w.hasSized("v", "ssd", 1)
			w.has("w")
			source := w.volume("v").File.At()
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
			w.says("a", PowerShutdown)
			w.steps(AdvanceOperation{Done: true})
			w.says("a", PowerRunning)
			fault(w)
			w.do(&EndMove{ID: "a", Revert: true})
			onDestination := func(c *SetAsideCopy) bool { return c.Copy.Node == "n2" }
			if v := w.volume("v"); v.File.At() != source || v.Lost() || !slices.ContainsFunc(slices.Collect(w.s.View().SetAsideOf("v")), onDestination) {
				t.Errorf("the volume is %+v", v)
			}
			if name != "the host is dead" {
				w.at("w", "n2", first)
			}
		})
	}
}

// The destination's pool fails before the server has started there, and its node reports the failure. The
// move is reverted, and does not wait for the volume's file in that pool.
func TestMove_AFailureAtTheDestinationReturnsToTheSourcesFile(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.sizedPool("ssd", 50, "", first, "n2")
	w.hasSized("v", "ssd", 1)
	source := w.volume("v").File.At()
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.says("a", PowerShutdown)
	w.steps(AdvanceOperation{Done: true})
	w.poolFails("n2")
	in, _ := w.s.View().Instance("a")
	w.do(&ReportInstances{Node: "n2", Reports: []InstanceReport{{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Error: "no pool"}}})
	if v := w.volume("v"); v.File.At() != source || v.Lost() {
		t.Errorf("the volume is %+v", v)
	}
}
