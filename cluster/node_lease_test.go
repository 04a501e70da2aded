package cluster

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// haven is a town with a second node and a running instance on the first that asks for high availability, has all its disks
// in the directory that both share, and is guarded.
func haven(t testing.TB) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	for _, id := range []NodeID{first, "n2"} {
		n, _ := w.s.View().Node(id)
		shares := n.Clone()
		shares.Host.Traits = append(shares.Host.Traits, TraitSharedVolumes)
		w.do(&UpdateNode{Node: *shares})
	}
	o := create("a", first)
	o.Spec.Image, o.Spec.Boot.Volume = "", true
	o.Spec.Metadata = map[string]string{KeyHA: "true"}
	boot := someVolume("boot").Volume
	boot.Type = "shared"
	o.Items[0].Volumes = []NewVolume{{New: &boot, Attachment: Attachment{ID: "a1", Boot: true}}}
	w.do(o)
	w.made("boot")
	w.says("a", PowerRunning)
	w.do(&BeginTerm{Term: "t1", Leader: "n2"})
	w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch}}})
	return w
}

// A node dies. In the entry that says so its guarded instance begins to be started elsewhere, and the node takes no new ones. When it comes
// back, it may, and has a tombstone for what it had.
func TestLoseNode_StartsElsewhereWhatIsGuarded(t *testing.T) {
	w := haven(t)
	w.active("b") // with a disk of its own: it waits for its node
	w.do(&LoseNode{Node: first, Term: "t1"})
	in := w.is("lost", "a", first, VMActive, TaskRebuilding, StepPlacing)
	w.is("lost", "b", first, VMActive, TaskNone, "")
	if _, hold := in.Desired(); !hold {
		t.Error("the lost node may start it")
	}
	w.do(create("c", first))
	if w.instance("c").Node != "" {
		t.Error("it takes a new one")
	}
	w.refuse(&LoseNode{Node: first, Term: "t1"}, Conflict, "already")
	w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: "n2"})
	w.says("a", PowerRunning)
	w.is("restarted", "a", "n2", VMActive, TaskNone, "")
	n, _ := w.s.View().Node(first)
	w.refuse(&ReturnNode{Node: first, Lost: n.Lost.At + 1}, Stale, "declared dead again")
	w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
	w.gone("a", first)
	if n, _ := w.s.View().Node(first); n.Lost != nil {
		t.Error("it is not back")
	}
}

// One node after the other dies, each before it could say that it guards what was just given to it. That is started elsewhere all the same, as often as it takes.
func TestLoseNode_BeforeItSaidWhatItGuards(t *testing.T) {
	w := haven(t)
	w.enrol("n3", "192.0.2.3")
	n, _ := w.s.View().Node("n3")
	shares := n.Clone()
	shares.Host.Traits = append(shares.Host.Traits, TraitSharedVolumes)
	w.do(&UpdateNode{Node: *shares})
	node := first
	for _, next := range []NodeID{"n2", "n3", first} {
		w.do(&LoseNode{Node: node, Term: "t1"})
		in := w.is("lost", "a", node, VMActive, TaskRebuilding, StepPlacing)
		w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: next})
		lost, _ := w.s.View().Node(node)
		w.do(&ReturnNode{Node: node, Lost: lost.Lost.At})
		w.gone("a", node)
		node = next
	}
	w.says("a", PowerRunning)
	w.is("in the end", "a", first, VMActive, TaskNone, "")
}

// A server has just come to a node by a cold migration, was taken back from one, or is rebuilt, when its node dies before it could say that it guards what it has now.
// It is started elsewhere all the same.
func TestLoseNode_BeforeItSaidWhatAMoveOrARebuildBrought(t *testing.T) {
	migrated := func(w *testCluster) {
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		w.says("a", PowerShutdown)
		w.advance("a", AdvanceOperation{Done: true})
	}
	for name, c := range map[string]struct {
		lost, other NodeID
		happens     func(*testCluster)
	}{
		"migrated": {"n2", first, migrated},
		"taken back": {first, "n2", func(w *testCluster) {
			migrated(w)
			w.says("a", PowerRunning)
			w.do(&EndMove{ID: "a", By: operator, Revert: true})
			w.gone("a", "n2")
		}},
		"rebuilt": {first, "n2", func(w *testCluster) {
			w.do(&RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}})
		}},
	} {
		w := haven(t)
		c.happens(w)
		w.do(&LoseNode{Node: c.lost, Term: "t1", Onward: true})
		in := w.instance("a")
		if in.Op == nil || in.Op.Kind != OpEvacuate || in.Op.Step != StepPlacing {
			t.Errorf("%s: it waits for its dead node: %+v, %+v", name, in.Status, in.Op)
			continue
		}
		w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: c.other})
		w.says("a", PowerRunning)
		w.is(name, "a", c.other, VMActive, TaskNone, "")
	}
}

// A server was migrating live to a node that had said to guard it when it comes. It has come, and the node dies before it says anything else: the server is started elsewhere. What another node says, or
// what was said of an earlier attempt, counts for nothing.
func TestLoseNode_JustAfterALiveMigration(t *testing.T) {
	for name, c := range map[string]struct {
		guard func(*Move) ProtectInstances
		want  bool
	}{
		"guarded": {func(m *Move) ProtectInstances { return ProtectInstances{"n2", []Protection{{ID: "a", Epoch: m.Epoch}}} }, true},
		"no longer": {func(m *Move) ProtectInstances {
			return ProtectInstances{"n2", []Protection{{ID: "a", Epoch: m.Epoch}, {ID: "a", Epoch: m.Epoch, Off: true}}}
		}, false},
		"another node": {func(m *Move) ProtectInstances { return ProtectInstances{"n3", []Protection{{ID: "a", Epoch: m.Epoch}}} }, false},
		"an earlier attempt": {func(m *Move) ProtectInstances {
			return ProtectInstances{"n2", []Protection{{ID: "a", Epoch: m.Epoch - 1}}}
		}, false},
	} {
		w := haven(t)
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		said := c.guard(w.instance("a").Op.Move)
		w.do(&said)
		if w.advance("a", AdvanceOperation{Done: true}); w.instance("a").Node != "n2" {
			t.Fatalf("%s: it has not come: %+v", name, w.instance("a").Op)
		}
		w.do(&LoseNode{Node: "n2", Term: "t1", Onward: true})
		if in := w.instance("a"); (in.Op != nil) != c.want {
			t.Errorf("%s: it is started elsewhere: %t", name, !c.want)
		}
	}
}

// A server is made, or taken off its shelf, on a node that is dead already. It is made elsewhere, and is then what it would have been there.
func TestLoseNode_WhileItMakesAServer(t *testing.T) {
	for _, shelved := range []bool{false, true} {
		w := haven(t)
		if shelved {
			w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: anImage("i1", nil)})
			w.says("a", PowerShutdown)
			w.gone("a", first)
			w.do(&UnshelveInstance{ID: "a", By: operator})
			in := w.instance("a")
			w.do(&PlaceInstance{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Node: first})
		} else {
			o := create("b", first)
			o.Spec.Image, o.Spec.Boot.Volume, o.Spec.Metadata = "", true, map[string]string{KeyHA: "true"}
			boot := someVolume("boot-b").Volume
			boot.Type = "shared"
			o.Items[0].Volumes = []NewVolume{{New: &boot, Attachment: Attachment{ID: "b1", Boot: true}}}
			w.do(o)
		}
		id := map[bool]InstanceID{false: "b", true: "a"}[shelved]
		w.do(&LoseNode{Node: first, Term: "t1"})
		in := w.instance(string(id))
		if in.Op == nil || in.Op.Step != StepPlacing {
			t.Fatalf("shelved %t: it stays, %+v, %+v", shelved, in.Status, in.Op)
		}
		w.do(&PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: "n2"})
		w.says(id, PowerRunning)
		if in = w.is("made", id, "n2", VMActive, TaskNone, ""); in.Times.Launched == 0 || in.Mode.away() {
			t.Errorf("shelved %t: it is %+v, launched at %v", shelved, in.Mode, in.Times.Launched)
		}
	}
}

// What its node has not said to guard, what is tied to its node, and what another leader may have renewed since is not started elsewhere.
func TestLoseNode_LeavesWhatMayStillRun(t *testing.T) {
	for name, change := range map[string]func(*testCluster){
		"no longer guarded": func(w *testCluster) {
			w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch, Off: true}}})
		},
		"guarded for another epoch": func(w *testCluster) {
			w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch, Off: true}}})
			w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch + 1}}})
		},
		"another node's word": func(w *testCluster) {
			w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch, Off: true}}})
			w.do(&ProtectInstances{Node: "n2", Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch}}})
		},
		"not asked for": func(w *testCluster) { w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}}) },
		"local volume": func(w *testCluster) {
			w.do(someVolume("v"))
			w.do(attach("v", "a"))
		},
		"being deleted": func(w *testCluster) { w.do(&DeleteInstance{ID: "a"}) },
	} {
		w := haven(t)
		change(w)
		w.do(&LoseNode{Node: first, Term: "t1"})
		if in, ok := w.s.View().Instance("a"); ok && in.Op != nil {
			t.Errorf("%s: it is started elsewhere", name)
		}
	}
	w := haven(t)
	w.do(&BeginTerm{Term: "t2", Leader: first})
	w.refuse(&LoseNode{Node: first, Term: "t1"}, Stale, "Another leader's term")
	w.refuse(&LoseNode{Node: "none", Term: "t2"}, NotFound, "none")
}

// The operator's word counts in any term. Of an instance that was on its way to another node, that is asked first.
func TestLoseNode_ConfirmedByAnOperator(t *testing.T) {
	w := haven(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.do(&LoseNode{Node: first, By: operator})
	w.is("on its way", "a", first, VMActive, TaskRebuilding, StepAsking)
	if w.s.View().Restartable(first) {
		t.Error("it is started elsewhere again and again")
	}
	in := w.instance("a")
	if n, _ := w.s.View().Node(first); in.Op == nil || in.Op.Kind != OpEvacuate || !n.Lost.Confirmed || n.Lost.By != root {
		t.Fatalf("the instance: %+v; the node: %+v", in.Op, n.Lost)
	}
}

// A guarded instance had just come to a node, by a resize or a cold migration, when that dies. Nothing of it is at its source, so it is started on any node.
// A log of former builds has it go back, and wait for the dead node's word; so it does still.
func TestLoseNode_AtTheEndOfAMove(t *testing.T) {
	for _, onward := range []bool{true, false} {
		w := haven(t)
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		w.says("a", PowerShutdown)
		w.advance("a", AdvanceOperation{Done: true})
		w.do(&ProtectInstances{Node: "n2", Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch}}})
		w.do(&LoseNode{Node: "n2", Term: "t1", Onward: onward})
		if !onward {
			w.is("as it was", "a", first, VMActive, TaskResizeRevert, StepReverting)
			w.holds("as it was", true)
			continue
		}
		in := w.is("lost", "a", "n2", VMActive, TaskRebuilding, StepPlacing)
		if !in.Op.Move.Auto || in.Mode.Await != "" {
			t.Fatalf("it waits for %q: %+v", in.Mode.Await, in.Op.Move)
		}
		w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: first})
		w.holds("placed", false)
		w.says("a", PowerRunning)
		w.is("started again", "a", first, VMActive, TaskNone, "")
	}
}

// A flavor asks for its instances; what an instance says itself goes first.
func TestHA_AskedForByTheFlavor(t *testing.T) {
	for own, want := range map[string]bool{"": true, "false": false, "true": true} {
		w := haven(t)
		f := someFlavor()
		f.ID, f.Name, f.ExtraSpecs = "ha", "ha", map[string]string{KeyHA: "true", KeyHAPriority: "70"}
		w.do(&PutFlavor{Flavor: f})
		metadata := map[string]string{}
		if own != "" {
			metadata[KeyHA] = own
		}
		w.do(&UpdateInstance{ID: "a", Metadata: &metadata})
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: &f})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		w.says("a", PowerShutdown)
		w.advance("a", AdvanceOperation{Done: true})
		w.says("a", PowerRunning)
		w.do(&EndMove{ID: "a", By: operator})
		w.gone("a", first)
		w.do(&ProtectInstances{Node: "n2", Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch}}})
		w.do(&LoseNode{Node: "n2", Term: "t1"})
		if in := w.instance("a"); (in.Op != nil) != want || in.Priority() != 70 {
			t.Errorf("its own word is %q: started elsewhere %t, with priority %d", own, in.Op != nil, in.Priority())
		}
	}
}

// There is room nowhere until the node comes back: the instance goes on there.
func TestReturnNode_EndsWhatFoundNoOtherNode(t *testing.T) {
	w := haven(t)
	w.do(&LoseNode{Node: first, Term: "t1"})
	n, _ := w.s.View().Node(first)
	before := w.instance("a")
	w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
	in := w.is("back", "a", first, VMActive, TaskPoweringOn, "")
	if in.Boot != before.Boot+1 || in.Epoch != before.Epoch || !in.Protected() {
		t.Errorf("it is %+v", in)
	}
	if m := last(w.s.View().Migrations()); m.Status != MigrationCancelled {
		t.Errorf("the record says %+v", m)
	}
}

// A lease that would let two nodes run an instance is refused. What an earlier lease allowed is remembered until the leader says that none of
// them is in force.
func TestPutSettings_RemembersLongerLeases(t *testing.T) {
	w := newTestCluster(t)
	at := func() Settings { return w.s.View().Settings() }
	if at().Lease != DefaultLease() || DefaultLease().Check() != nil {
		t.Fatalf("without a choice: %+v", at())
	}
	short := Lease{Stop: 2500 * time.Millisecond, Kill: time.Second, Dead: 5 * time.Second}
	for _, bad := range []Lease{
		{Stop: time.Second, Kill: time.Second, Dead: time.Minute},
		{Stop: 3 * time.Second, Dead: time.Minute},
		{Stop: 3 * time.Second, Kill: time.Second, Dead: 4 * time.Second},
		{Stop: time.Hour, Kill: time.Hour, Dead: 3 * time.Hour},
	} {
		w.refuse(&PutSettings{Settings: Settings{Lease: bad}}, Invalid, "lease-")
	}
	w.refuse(&PutSettings{Settings: Settings{Revision: 7, Lease: short}}, Stale, "settings")
	w.do(&PutSettings{Settings: Settings{Lease: short}})
	if got := at(); got.Lease != short || got.Former != DefaultLease().Dead || got.Restarts != DefaultRestarts {
		t.Fatalf("chosen: %+v", got)
	}
	longer := short
	longer.Dead = 6 * time.Second
	w.do(&PutSettings{Settings: Settings{Revision: at().Revision, Lease: longer}})
	if got := at(); got.Former != DefaultLease().Dead {
		t.Fatalf("the longest is forgotten: %+v", got)
	}
	w.do(&PutSettings{Settings: Settings{Revision: at().Revision}, Settled: true})
	if got := at(); got.Lease != longer || got.Former != 0 {
		t.Fatalf("settled: %+v", got)
	}
}

// Whatever the figures: by the time that the leader may start an instance elsewhere, a node with the slowest clock has ended it.
func TestLease_NoTwoNodesAtOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := Lease{
			Stop: time.Duration(rapid.Int64Range(int64(leastStop), int64(time.Hour)).Draw(t, "stop")),
			Kill: time.Duration(rapid.Int64Range(int64(leastKill), int64(time.Hour)).Draw(t, "kill")),
			Dead: time.Duration(rapid.Int64Range(int64(leastStop), int64(mostDead)).Draw(t, "dead")),
		}
		if l.Check() != nil {
			return
		}
		slow, fast := 1-float64(leaseDrift)/2500, 1+float64(leaseDrift)/2500
		if ended, started := float64(l.Stop+l.Kill)/slow, float64(l.Dead)/fast; ended >= started {
			t.Fatalf("%+v: ended after %v, started after %v", l, time.Duration(ended), time.Duration(started))
		}
	})
}

func drawLeaseOp(t *rapid.T, v *View) Op {
	node := pick(t, "node", first, NodeID("n2"), "n3")
	switch rapid.IntRange(0, 6).Draw(t, "op") {
	case 5:
		return &FailOverFrozen{Node: node, IDs: []InstanceID{"a", "b"}, Term: pick(t, "term", TermID("t1"), "t2")}
	case 6:
		return &KeepInstances{Node: node, Alive: []InstanceID{pick(t, "alive", InstanceID("a"), "b")}}
	case 0:
		return &BeginTerm{Term: pick(t, "term", TermID("t1"), "t2"), Leader: node}
	case 1:
		return &LoseNode{Node: node, Term: pick(t, "term", TermID("t1"), "t2", ""), Onward: rapid.Bool().Draw(t, "onward")}
	case 2:
		o := &ReturnNode{Node: node}
		if n, ok := v.Node(node); ok && n.Lost != nil {
			o.Lost = n.Lost.At
		}
		return o
	case 3:
		return &PutSettings{Settings: Settings{Revision: v.Settings().Revision, Lease: DefaultLease()}, Settled: rapid.Bool().Draw(t, "settled")}
	}
	o := &ProtectInstances{Node: node}
	for in := range v.InstancesOn(node) {
		o.Guards = append(o.Guards, Protection{ID: in.ID, Epoch: in.Epoch, Off: rapid.IntRange(0, 3).Draw(t, "off") == 0, Freeze: true})
	}
	return o
}
