package cluster

import "testing"

// scrubFinds ends a scrub of the instance a.
func (w *testCluster) scrubFinds(findings ...ScrubFinding) {
	w.t.Helper()
	w.do(&ReportScrub{ID: "a", Done: true, Progress: ScrubProgress{Copies: w.s.View().ScrubCopies(w.instance("a")), Findings: findings}})
}

func (w *testCluster) differs(want bool) {
	w.t.Helper()
	if in := w.instance("a"); in.CopiesDiffer() != want {
		w.t.Fatalf("the copies differ: %t, with %+v", !want, in.Scrub().Last)
	}
}

// renewReplica gives the instance a a current replica on a node, in place of what it has.
func (w *testCluster) renewReplica(node NodeID) {
	w.t.Helper()
	if w.instance("a").copyCounts() {
		w.replicaIs(ReplicaStale)
	}
	w.mirrored(node)
}

// Whatever happens to a server whose primary is outvoted, each side stays, and so does the alarm.
func TestDispute_KeepsEverySideUntilAnOperatorChooses(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(w *testCluster)
		want []NodeID
	}{
		"migration":   {func(w *testCluster) { w.migrates("n4") }, []NodeID{"n2!", "n3!"}},
		"to the copy": {func(w *testCluster) { w.migrates("n2") }, []NodeID{"n2!", "n3!"}},
		"new replica": {func(*testCluster) {}, []NodeID{"n2!", "n3!"}},
		"drain":       {func(w *testCluster) { w.do(w.promote()) }, []NodeID{"n2!", "n3!"}},
		"catch-up": {func(w *testCluster) {
			for range 3 {
				w.replicaIs(ReplicaBuilding)
				w.replicaIs(ReplicaCurrent)
			}
		}, []NodeID{"n3!", "n2!"}},
		"fewer copies": {func(w *testCluster) {
			w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
		}, []NodeID{"n3!", "n2!"}},
		"failover": {func(w *testCluster) {
			w.do(&LoseNode{Node: first, Term: "t1"})
			w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
			w.says("a", PowerRunning)
		}, []NodeID{"n3!", first + "!"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := threeCopies(t)
			w.scrubFinds(ScrubFinding{Kind: FindingOutvoted, Node: first, Disk: "root"})
			c.do(w)
			w.renewReplica("n5")
			w.keeps(c.want...)
			w.scrubFinds()
			w.differs(true)
			if in := w.instance("a"); in.Scrub().Last.Note != in.DisputeNote() {
				t.Errorf("the later scrub says %q", in.Scrub().Last.Note)
			}
			w.refuse(&DetachVolume{Volume: "v", Instance: "a"}, Conflict, "server recover")
			w.do(&RecoverInstance{ID: "a"})
			w.differs(false)
		})
	}
}

// A scrub of 0.4.0 has found the difference.
func TestDispute_FromBeforeTheUpgrade(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.setCommands(commandSet17 - 1)
	w.scrubFinds(ScrubFinding{Kind: FindingUndecided, Disk: "root"})
	w.setCommands(commandSet17)
	w.refuse(&RemoveNode{ID: "n2"}, Conflict, "")
	w.renewReplica("n3")
	w.keeps("n2!")
	w.differs(true)
	w.do(&DiscardCopy{ID: "a", Copy: w.instance("a").Copies.Kept[0].Number})
	w.differs(false)
}

// The operator can choose again after choosing the replica.
func TestDispute_ChoosingTheReplicaPinsThePrimary(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.scrubFinds(ScrubFinding{Kind: FindingUndecided, Disk: "root"})
	w.stopA()
	w.do(&RecoverInstance{ID: "a", Replica: true})
	w.gone("a", first)
	w.says("a", PowerRunning)
	w.mirrored("n3")
	w.keeps(first + "!")
	w.differs(false)
}
