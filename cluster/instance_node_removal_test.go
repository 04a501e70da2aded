package cluster

import (
	"slices"
	"strings"
	"testing"
)

// removeFirst confirms that the first node is dead, and removes it by force.
func (w *testCluster) removeFirst() {
	w.t.Helper()
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RemoveNode{ID: first, Force: true, Copies: true, Writers: true})
}

func (w *testCluster) recycleA() {
	w.t.Helper()
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now.Add(Day)})
}

// arrivesOn places the failover of the instance a, and has the node report that it is as wanted.
func (w *testCluster) arrivesOn(node NodeID) *Instance {
	w.t.Helper()
	in := w.instance("a")
	if !in.Orphaned() || !in.Op.Move.Auto {
		w.t.Fatalf("it is not failing over: %+v, %+v, %+v", in.Status, in.Status.Fault, in.Op)
	}
	w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: node})
	w.says("a", map[bool]PowerState{true: PowerShutdown, false: PowerRunning}[in.Wanted == WantOff])
	return w.instance("a")
}

// withoutHA has the instance a keep its replica, but not fail over by itself.
func (w *testCluster) withoutHA() *testCluster {
	in := w.instance("a")
	w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: in.Epoch, Off: true}}})
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
	return w
}

// survivors are clusters in which the instance a has all its disks on n2 too.
var survivors = map[string]func(*testing.T) *testCluster{
	"replica": func(t *testing.T) *testCluster { w := shelves(t); w.mirrored("n2"); return w.withoutHA() },
	"shared":  func(t *testing.T) *testCluster { return haven(t).withoutHA() },
}

// A server in the recycle bin loses its host. It moves to its other disks, stays off and keeps its
// deadline. It can be restored before it has arrived, too.
func TestRemoveNode_AServerStaysInTheRecycleBin(t *testing.T) {
	for disks, setUp := range survivors {
		for _, when := range []string{"restored late", "restored early", "not yet off"} {
			t.Run(disks+"/"+when, func(t *testing.T) {
				w := setUp(t)
				if w.recycleA(); when != "not yet off" {
					w.says("a", PowerShutdown)
				} else {
					w.refuse(&RemoveNode{ID: first, Force: true, Copies: true, Writers: true}, Conflict, "confirm-dead")
				}
				deadline := w.instance("a").Mode.Reclaim
				if goesOn, why := w.s.View().Outlives(w.instance("a")); !goesOn {
					t.Errorf("it is said to be lost: %s", why)
				}
				w.removeFirst()
				if when == "restored early" {
					w.do(&RestoreInstance{ID: "a"})
					w.arrivesOn("n2")
				} else {
					if in := w.arrivesOn("n2"); in.Status.VM != VMSoftDeleted || in.Mode.Reclaim != deadline || in.Wanted != WantOff {
						t.Fatalf("it is %+v, %+v", in.Status, in.Mode)
					}
					w.do(&RestoreInstance{ID: "a"})
					w.says("a", PowerRunning)
				}
				if w.is("restored", "a", "n2", VMActive, TaskNone, "").Mode.Reclaim != 0 {
					t.Error("it still has a deadline")
				}
			})
		}
	}
}

// Only an outdated copy is left of a server in the recycle bin. Deleting it again erases nothing. It
// can be restored, and then recovered from that copy.
func TestRemoveNode_ALostServerCanLeaveTheRecycleBin(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.replicaIs(ReplicaStale)
	w.recycleA()
	w.removeFirst()
	w.recycleA()
	w.do(&RestoreInstance{ID: "a"})
	if in := w.instance("a"); in.Mode.Reclaim != 0 || in.Status.Task != TaskNone || !strings.Contains(in.Status.Fault.Message, "removed") {
		t.Fatalf("it is %+v, %+v", in.Status, in.Mode)
	}
	w.do(&RecoverInstance{ID: "a", Copy: 1})
	w.staged("")
	w.says("a", PowerRunning)
	w.is("recovered", "a", "n2", VMActive, TaskNone, "")
}

// A server without HA is restored while its host is down. It can then be evacuated.
func TestRestoreInstance_OnADeadNodeCanBeEvacuated(t *testing.T) {
	for disks, setUp := range survivors {
		t.Run(disks, func(t *testing.T) {
			w := setUp(t)
			w.recycleA()
			w.do(&LoseNode{Node: first, By: operator})
			w.do(&RestoreInstance{ID: "a"})
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpEvacuate})
			w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n2"})
			w.says("a", PowerRunning)
			w.is("evacuated", "a", "n2", VMActive, TaskNone, "")
		})
	}
}

// Whatever was being done to a server on shared volumes, it outlives its host.
func TestRemoveNode_ABusyServerKeepsItsDisks(t *testing.T) {
	move := func(kind OperationKind, placed bool) func(*testCluster) {
		return func(w *testCluster) {
			if w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: kind}); placed {
				w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n2"})
			}
		}
	}
	for name, busy := range map[string]func(*testCluster){
		"being placed":     move(OpMigrate, false),
		"stopping to move": move(OpMigrate, true),
		"being copied":     func(w *testCluster) { move(OpMigrate, true)(w); w.says("a", PowerShutdown) },
		"migrating live":   move(OpLive, true),
		"being shelved":    func(w *testCluster) { w.do(&BeginCapture{ID: "a", By: operator, Operation: "o", What: OpShelve}) },
		"suspended": func(w *testCluster) {
			w.do(&SetPower{ID: "a", Wanted: WantSaved, Action: "suspend"})
			w.says("a", PowerSuspended)
		},
		"rescued":           func(w *testCluster) { w.do(&RescueInstance{ID: "a", Image: disk}); w.says("a", PowerRunning) },
		"reset to an error": func(w *testCluster) { w.do(&ResetInstance{ID: "a", By: operator, State: VMError}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := haven(t).withoutHA()
			busy(w)
			if goesOn, why := w.s.View().Outlives(w.instance("a")); !goesOn {
				t.Errorf("it is said to be lost: %s", why)
			}
			if w.removeFirst(); name == "migrating live" {
				w.do(&AdvanceOperation{Node: "n2", ID: "a", Operation: "o", Step: StepAsking, Error: "no guest has arrived"})
			}
			if _, left := w.s.View().Tombstone("n2", "a"); left {
				w.gone("a", "n2")
			}
			want := map[bool]VMState{true: VMStopped, false: VMActive}[name == "suspended"]
			if in := w.arrivesOn("n2"); in.Status.VM != want || in.Op != nil || in.Status.Task != TaskNone {
				t.Errorf("it is %+v, %+v", in.Status, in.Op)
			}
		})
	}
}

// A server boots from a shared volume, and loses a local one with its host. An evacuation starts it
// without that.
func TestRemoveNode_AServerWithASharedRootCanBeEvacuatedLater(t *testing.T) {
	w := haven(t).withoutHA()
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}})
	w.has("v")
	w.removeFirst()
	w.is("lost", "a", "", VMError, TaskNone, "")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpEvacuate})
	w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n2", Answers: true})
	w.says("a", PowerRunning)
	w.is("evacuated", "a", "n2", VMActive, TaskNone, "")
	if v := w.status("v", VolumeError); len(v.Attachments) > 0 {
		t.Errorf("the lost volume is still attached: %+v", v.Attachments)
	}
}

// The host of a server that is being unshelved is removed. The server can be unshelved again.
func TestRemoveNode_AServerReturnsToTheShelf(t *testing.T) {
	w := haven(t).withoutHA()
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o", What: OpShelve})
	w.says("a", PowerShutdown)
	w.gone("a", first)
	w.do(&UnshelveInstance{ID: "a"})
	w.do(&PlaceInstance{ID: "a", Generation: w.instance("a").Generation, Epoch: w.instance("a").Epoch, Node: first})
	w.removeFirst()
	w.is("shelved", "a", "", VMOffloaded, TaskNone, "")
	w.do(&UnshelveInstance{ID: "a"})
}

// A host is only silent, and may still run the guest. No copy starts, and the host cannot be removed,
// after which one could, until an operator has confirmed that it is off.
func TestRecover_WaitsUntilTheNodeIsConfirmedDead(t *testing.T) {
	for name, recover := range map[string]*RecoverInstance{"replica": {ID: "a", Replica: true}, "kept copy": {ID: "a", Copy: 1}} {
		t.Run(name, func(t *testing.T) {
			w := survivors["replica"](t)
			if !recover.Replica {
				w.replicaIs(ReplicaStale)
			}
			w.do(&LoseNode{Node: first, Term: "t1"})
			w.refuse(recover, Conflict, "confirm-dead")
			w.do(&SetPower{ID: "a", Wanted: WantOff}) // The node never hears of that.
			w.refuse(recover, Conflict, "confirm-dead")
			w.refuse(&RemoveNode{ID: first, Force: true, Copies: true, Writers: true}, Conflict, "confirm-dead")
			w.do(&LoseNode{Node: first, By: operator})
			w.do(recover)
		})
	}
}

// sanGuest returns a cluster whose instance a runs from a SAN, and is frozen when its lease expires.
func sanGuest(t testing.TB, noFence string) *testCluster {
	w := sanCluster(t, noFence)
	pool, _ := w.s.View().Pool("array")
	for _, id := range []NodeID{first, "n2"} {
		n, _ := w.s.View().Node(id)
		n = n.Clone()
		n.Host.Traits = append(n.Host.Traits, pool.Trait())
		w.do(&UpdateNode{Node: *n})
	}
	o := create("a", first)
	o.Spec.Image, o.Spec.Boot.Volume, o.Spec.Metadata = "", true, map[string]string{KeyHA: "true"}
	boot := someVolume("boot").Volume
	boot.Type = "array"
	o.Items[0].Volumes = []NewVolume{{New: &boot, Attachment: Attachment{ID: "a1", Boot: true}}}
	w.do(o)
	w.made("boot")
	w.says("a", PowerRunning)
	w.freezeA()
	return w
}

// A guest stays frozen, and so can resume, if its array cannot fence the host for another one.
func TestFailsOverEarly_NotWithoutAFence(t *testing.T) {
	for noFence, want := range map[string]int{"": 1, "it has no reservations": 0} {
		if got := sanGuest(t, noFence).s.View().FailsOverEarly(first); len(got) != want {
			t.Errorf("with NoFence %q, %d guests fail over early", noFence, len(got))
		}
	}
}

// A server boots from a local volume, which it has left on another node in a migration. Its host is removed.
// Once an operator has recovered the volume, an evacuation starts the server.
func TestRemoveNode_AServerStartsFromItsRecoveredRootVolume(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	o, boot := create("a", "n2"), someVolume("boot").Volume
	o.Spec.Image, o.Spec.Boot.Volume = "", true
	o.Items[0].Volumes = []NewVolume{{New: &boot, Attachment: Attachment{ID: "a1", Boot: true}}}
	w.do(o)
	w.made("boot")
	w.says("a", PowerRunning)
	w.migrates(first)
	w.removeFirst()
	evacuation := &BeginMove{ID: "a", Operation: "e", What: OpEvacuate}
	w.refuse(evacuation, Conflict, "kilonova volume recover boot")

	copies := slices.Collect(w.s.View().SetAsideOf("boot"))
	w.do(&RecoverVolume{ID: "boot", Copy: copies[0].ID})
	copies = slices.Collect(w.s.View().SetAsideOf("boot"))
	w.do(&FinishVolumeRecovery{Node: "n2", Copy: copies[0].ID, Place: copies[0].Recovery.Place})
	w.do(evacuation)
	w.do(&PlaceMove{ID: "a", Operation: "e", Node: "n2"})
	w.says("a", PowerRunning)
	w.is("after the evacuation", "a", "n2", VMActive, TaskNone, "")
	w.status("boot", VolumeInUse)
}
