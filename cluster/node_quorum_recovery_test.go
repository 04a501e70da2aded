package cluster

import (
	"strings"
	"testing"
)

// The quorum is gone, and one node goes on. The lost voter never comes back under its ID, keeps the instances that it may still run, takes no new
// ones, and does not hold up commands that it does not know. Its guarded instance is started elsewhere by a later leader's word, and by that alone.
func TestRecoverCluster_GivesUpTheLostVoters(t *testing.T) {
	w := haven(t)
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first, "unknown"}})
	v := w.s.View()
	n, _ := v.Node(first)
	if n.Revision != v.Index() || !v.WasRemoved(first) || !v.WasRemoved("unknown") || v.WasRemoved("n2") || v.Recovered().Node != "n2" {
		t.Errorf("after it: %+v, %+v", n, v.Recovered())
	}
	if in := w.instance("a"); in.Node != first || in.Op != nil {
		t.Errorf("its instance is on %q, %+v", in.Node, in.Op)
	}
	w.do(create("new", first))
	if w.instance("new").Node != "" {
		t.Error("it takes a new instance")
	}
	w.refuse(&LoseNode{Node: first, Term: "t1"}, Stale, "Another leader's term")
	w.do(&BeginTerm{Term: "t2", Leader: "n2"})
	w.do(&LoseNode{Node: first, Term: "t2"})
	w.is("lost", "a", first, VMActive, TaskRebuilding, StepPlacing)
	n, _ = w.s.View().Node(first)
	w.refuse(&ReturnNode{Node: first, Lost: n.Lost.At}, Conflict, "removed during quorum recovery")
	w.do(&UpdateNode{Node: someNode("n2", "192.0.2.2")})
	up := someNode(first, "192.0.2.1")
	w.do(&UpdateNode{Node: up})
	w.do(&RemoveNode{ID: first, Force: true})
}

// A recovery that is carried out again after a crash is the same as once, and nobody gives itself up.
func TestRecoverCluster_TwiceIsTheSameAsOnce(t *testing.T) {
	w := haven(t)
	o := &RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}}
	w.do(o)
	before := w.s.View().Recovered()
	w.do(o)
	if w.s.View().Recovered() != before {
		t.Error("it was recovered again")
	}
	w.refuse(&RecoverCluster{ID: "r2", Leader: "n2", Lost: []NodeID{"n2"}}, Invalid, "cannot be listed as lost")
	w.refuse(&RecoverCluster{ID: "r2", Leader: "n9"}, NotFound, "n9")
	w.refuse(&RecoverCluster{Leader: "n2"}, Invalid, "")
}

// A node that was given up is not waited for: commands that it does not know may be used.
func TestAllKnow_DoesNotWaitForTheExpelled(t *testing.T) {
	w := haven(t)
	old := someNode(first, "192.0.2.1")
	old.Commands = MinCommandVersion
	w.do(&UpdateNode{Node: old})
	rest := someNode("n2", "192.0.2.2")
	rest.Commands = CommandVersion
	w.do(&UpdateNode{Node: rest})
	if w.s.View().AllKnow(CommandVersion) {
		t.Error("a node that is a member does not count")
	}
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	if !w.s.View().AllKnow(CommandVersion) {
		t.Error("a node that was given up counts")
	}
}

// The quorum is gone with the node that had the file of a volume. Its copy may lack what a guest wrote there in the last moments, which no log tells of any more: it is the volume only
// when an administrator says so. No place is given twice, whatever the lost entries gave.
func TestRecoverCluster_TrustsNoCopyOfWhatWasOnALostNode(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	before := w.volume("v").File
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	w.do(&LoseNode{Node: first, By: operator})
	w.at("v", first, "")
	w.do(&RemoveNode{ID: first, Force: true})
	w.at("v", "n2", "")
	w.status("v", VolumeError)
	w.do(&UpdateVolume{ID: "v", Status: VolumeAvailable})
	w.do(&MoveVolume{ID: "v", Node: "n3"})
	if f := w.volume("v").File; f.Next.Place < before.Given+1000 {
		t.Errorf("it goes to place %d, and had %d", f.Next.Place, before.Given)
	}
}

// A server has a copy of its disk, and its node is given up with the quorum. The last entries may have said that the copy is stale: it is not started from that before an operator has said that
// the node is dead.
func TestRecoverCluster_StartsNothingFromADoubtfulCopy(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.guardA()
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	w.do(&BeginTerm{Term: "t2", Leader: "n2"})
	w.do(&LoseNode{Node: first, Term: "t2"})
	if in := w.instance("a"); in.Op != nil || w.s.View().Restartable(first) || !strings.Contains(w.s.View().Stays(in), "may be out of date") {
		t.Fatalf("it is started elsewhere, %+v, or stays because %q", in.Op, w.s.View().Stays(in))
	}
	if goesOn, why := w.s.View().Outlives(w.instance("a")); !goesOn || !strings.Contains(why, "confirm-dead") {
		t.Errorf("it outlives its node: %t, %q", goesOn, why)
	}
	w.refuse(&RemoveNode{ID: first, Force: true, Copies: true, Writers: true}, Conflict, "confirm-dead")
	w.refuse(&BeginMove{ID: "a", Operation: "o1", What: OpEvacuate}, Conflict, "confirm-dead")
	w.do(&LoseNode{Node: first, By: operator})
	op := w.is("confirmed", "a", first, VMActive, TaskRebuilding, StepPlacing).Op.ID
	w.do(&PlaceMove{ID: "a", Operation: op, Node: "n2"})
}

// A server was on its way to the copy of its disk when the quorum was lost. Its node may have come back since, and the server have written there: it waits for an operator's word, too.
func TestRecoverCluster_HoldsBackWhatWasBegunBefore(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	op := w.is("lost", "a", first, VMActive, TaskRebuilding, StepPlacing).Op.ID
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	w.refuse(&PlaceMove{ID: "a", Operation: op, Node: "n2"}, Stale, "confirm-dead")
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&PlaceMove{ID: "a", Operation: op, Node: "n2"})
}

// A node without a vote does not answer while the cluster is recovered, and is not given up. What it said last may be lost: when it is taken for dead, nothing goes on from a copy of what it had. When it comes
// back, its server gets another copy, and goes on from that as ever.
func TestRecoverCluster_DoubtsWhatASilentNodeHad(t *testing.T) {
	w := shelves(t)
	w.do(someVolume("free"))
	w.do(&UpdateVolume{ID: "free", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.do(attach("free", "a"))
	w.made("free")
	w.guestSays("free", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "free", Instance: "a"})
	w.guestSays("free", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&CopyVolume{ID: "free", Node: "n2"})
	w.do(w.doubled("free"))
	w.mirrored("n2")
	w.guardA()
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{"n3"}, Silent: []NodeID{first}})
	w.do(&BeginTerm{Term: "t2", Leader: "n2"})
	w.do(&LoseNode{Node: first, Term: "t2"})
	w.at("free", first, "")
	if in := w.instance("a"); in.Op != nil || !strings.Contains(w.s.View().Stays(in), "may be out of date") {
		t.Fatalf("it is started elsewhere, %+v, or stays because %q", in.Op, w.s.View().Stays(in))
	}
	n, _ := w.s.View().Node(first)
	w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
	if w.s.View().Mirrors(w.instance("a")) {
		t.Error("its node goes on with a copy that may be another by now")
	}
	w.replicaIs(ReplicaStale)
	w.mirrored("n2")
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t2"})
	w.is("lost again", "a", first, VMActive, TaskRebuilding, StepPlacing)
}

// A server of a lost node is deleted after the cluster was recovered. What its copy has of a volume becomes the volume's own copy, and counts as old.
func TestRecoverCluster_ADoubtfulCopyOutlivesItsServerAsThat(t *testing.T) {
	w := shelves(t)
	for _, id := range []VolumeID{"v", "w"} {
		w.do(&UpdateVolume{ID: id, Metadata: &map[string]string{KeyReplicas: "2"}})
	}
	w.mirrored("n2")
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	w.do(&DeleteInstance{ID: "a"})
	if c := w.volume("v").File.Copy; c.Node != "n2" || c.Serves() {
		t.Errorf("its copy is %+v", c)
	}
}

// Until an operator has said that the node is dead, the copy may be all that is left: nothing is begun that would make it stale, or have it removed.
func TestRecoverCluster_ADoubtfulCopyIsLeftAlone(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.do(&RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{first}})
	w.refuse(&BeginCapture{ID: "a", Operation: "o1", What: OpSnapshot, Image: Image{ID: "i9"}}, Conflict, "confirm-dead")
	w.refuse(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}}, Invalid, "on its way")
	w.refuse(&DeleteInstance{ID: "a"}, Conflict, "confirm-dead")
	if w.instance("a").CurrentReplica() == nil {
		t.Error("its copy counts no more")
	}
}

func TestLogEnd_TheHigherTermHasMore(t *testing.T) {
	for _, c := range []struct {
		a, b LogEnd
		want bool
	}{
		{LogEnd{LastTerm: 2, Last: 5}, LogEnd{LastTerm: 1, Last: 9}, true},
		{LogEnd{LastTerm: 1, Last: 9}, LogEnd{LastTerm: 2, Last: 5}, false},
		{LogEnd{LastTerm: 2, Last: 6}, LogEnd{LastTerm: 2, Last: 5}, true},
		{LogEnd{LastTerm: 2, Last: 5, Term: 9}, LogEnd{LastTerm: 2, Last: 5}, false},
	} {
		if got := c.a.Beyond(c.b); got != c.want {
			t.Errorf("%+v beyond %+v: %v", c.a, c.b, got)
		}
	}
}
