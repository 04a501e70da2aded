package lead

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kilonova/kilonova/cluster"
)

// puts creates a running server on a node. Without a copy it is an ordinary one; else it asks for high availability, and has a copy there that is current.
func puts(t *testing.T, s *cluster.State, id cluster.InstanceID, vcpus int64, home, copies cluster.NodeID) {
	t.Helper()
	in := func() *cluster.Instance { in, _ := s.View().Instance(id); return in }
	op := &cluster.CreateInstances{Request: "r", Project: "p", User: "u",
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: vcpus, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{ID: id, Name: "x", Hostname: "x", Node: home, Explanation: &cluster.Explanation{Node: home}}}}
	if copies != "" {
		op.Spec.Metadata = map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}
	}
	write(t, s, op)
	write(t, s, &cluster.ReportInstances{Node: home, Reports: []cluster.InstanceReport{{ID: id, Generation: in().Generation, Epoch: in().Epoch, Boot: in().Boot, Power: cluster.PowerRunning}}})
	if copies != "" {
		write(t, s, &cluster.PlaceReplica{ID: id, Epoch: in().Epoch, Node: copies, Whole: true})
		write(t, s, &cluster.ReportReplica{Node: home, ID: id, Epoch: in().Epoch, Replica: in().Replica.Epoch, Round: in().Replica.Round, State: cluster.ReplicaCurrent})
	}
}

// A server of four vCPU can go on where its copy is, and nowhere else. Others fill the cluster, and leave it the room there. When that host gets smaller, the operator is told that the room is not there.
func TestReserve_KeepsTheRoomWhereAServersCopyIs(t *testing.T) {
	s, c := reserving(t, 3, 1)
	const id cluster.InstanceID = "copied"
	home, copies := member(0).ID, member(1).ID
	puts(t, s, id, 4, home, copies)
	placed, why := 0, ""
	for i := range 24 {
		var node cluster.NodeID
		if node, why = boots(t, s, c, fmt.Sprint("other", i), 1, false); node == "" {
			break
		}
		placed++
	}
	if placed != 16 || !strings.Contains(why, "is reserved for") {
		t.Errorf("%d others were placed, and 16 leave it its room; the last was told %q", placed, why)
	}
	if fate := c.WithoutNode(home)[id]; fate != copies {
		t.Errorf("without its host it would go to %q", fate)
	}
	if _, kept := c.Reserve(); !kept {
		t.Error("the room is said not to be there")
	}
	n, _ := s.View().Node(copies)
	smaller := n.Clone()
	smaller.Capacity.VCPUs = 7
	write(t, s, &cluster.UpdateNode{Node: *smaller})
	if _, kept := c.Reserve(); kept {
		t.Error("the room is said to be there when it is not")
	}
}

// A host dies. One of its servers can go on where its copy is, and nowhere else; another, which is older, has its disk in the shared directory, and would like that host best. Both find a place.
func TestWithoutNode_AServerThatCanGoAnywhereLeavesAnotherItsPlace(t *testing.T) {
	s, c := reserving(t, 3, 0)
	home, _ := boots(t, s, c, "free", 4, true)
	var others []cluster.NodeID
	for n := range s.View().Nodes() {
		if n.ID != home {
			others = append(others, n.ID)
		}
	}
	puts(t, s, "copied", 4, home, others[0])
	puts(t, s, "small", 3, others[0], "")
	puts(t, s, "large", 4, others[1], "")
	if fates := c.WithoutNode(home); fates["copied"] != others[0] || fates["free"] != others[1] {
		t.Errorf("of the hosts %v they would go to %v", others, fates)
	}
}

// Servers with copies and servers that can go anywhere come and go. Whenever the room is said to be kept, a trial of the loss of each node finds a place for all of them; and what is counted step
// by step is what a new count gives.
func TestReserve_WithCopiesAgreesWithTheTrialOfEachLoss(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		nodes := rapid.IntRange(3, 5).Draw(rt, "nodes")
		s, c := reserving(t, nodes, 1)
		var alive []cluster.InstanceID
		for i := range rapid.IntRange(1, 20).Draw(rt, "steps") {
			id, vcpus := cluster.InstanceID(fmt.Sprint("i", i)), int64(rapid.IntRange(1, 4).Draw(rt, "vcpus"))
			switch rapid.IntRange(0, 4).Draw(rt, "what") {
			case 0:
				if len(alive) > 0 {
					write(t, s, &cluster.DeleteInstance{ID: alive[0]})
					alive = alive[1:]
				}
			case 1, 2:
				home := rapid.IntRange(0, nodes-1).Draw(rt, "home")
				copies := (home + rapid.IntRange(1, nodes-1).Draw(rt, "copies")) % nodes
				c.Reserve() // looks at the nodes as they are
				if free, _ := c.index.Room(member(home).ID); free.VCPUs >= vcpus {
					puts(t, s, id, vcpus, member(home).ID, member(copies).ID)
					alive = append(alive, id)
				}
			default:
				if node, _ := boots(t, s, c, string(id), vcpus, rapid.Bool().Draw(rt, "ha")); node != "" {
					alive = append(alive, id)
				}
			}
			_, kept := c.Reserve()
			for n := range s.View().Nodes() {
				for id, fate := range c.WithoutNode(n.ID) {
					if kept && fate == "" {
						rt.Fatalf("step %d: kept, and without %s there is no room for %s", i, n.Name, id)
					}
				}
			}
			afresh := newReserve(c.index)
			afresh.follow(s.View())
			if afresh.spare != c.reserve.spare || afresh.short != c.reserve.short || afresh.slot != c.reserve.slot || fmt.Sprint(trimmed(afresh.sums)) != fmt.Sprint(trimmed(c.reserve.sums)) {
				rt.Fatalf("step %d: counted %+v, afresh %+v", i, c.reserve, afresh)
			}
		}
	})
}

// The other hosts' disks have become smaller than what is reserved on them. Neither a server with a
// replica nor one on shared storage needs new space, so both can still fail over.
func TestWithoutNode_AFailoverNeedsNoSpaceOnAnOvercommittedDisk(t *testing.T) {
	s, c := reserving(t, 2, 1)
	home, _ := boots(t, s, c, "shared", 1, true)
	other := member(0).ID
	if other == home {
		other = member(1).ID
	}
	puts(t, s, "copied", 1, home, other)
	puts(t, s, "plain", 1, other, "")
	resizeDisk(t, s, other, 1)
	if fates := c.WithoutNode(home); fates["copied"] != other || fates["shared"] != other {
		t.Errorf("the servers would go to %v", fates)
	}
	if _, kept := c.Reserve(); !kept {
		t.Error("the reserve is reported as missing")
	}
}

func resizeDisk(t *testing.T, s *cluster.State, id cluster.NodeID, gib int64) {
	n, _ := s.View().Node(id)
	n = n.Clone()
	n.Capacity.DiskGiB = gib
	write(t, s, &cluster.UpdateNode{Node: *n})
}

// An idle host has space for a server but not for its snapshot, so a busy one is chosen. If no host
// has space for both, the server still moves.
func TestPlaceMove_CountsTheServersSnapshots(t *testing.T) {
	s, c := reserving(t, 3, 0)
	home, idle, busy := member(0).ID, member(1).ID, member(2).ID
	puts(t, s, "db", 1, home, "")
	puts(t, s, "load", 7, busy, "")
	write(t, s, &cluster.CreateServerSnapshot{ID: "s", Server: "db", Name: "s"})
	n, _ := s.View().ServerSnapshot("s")
	write(t, s, &cluster.ReportServerSnapshot{ID: "s", At: n.Files.At, Done: true, Bytes: []int64{n.Disks[0].Bytes}})
	write(t, s, &cluster.BeginMove{ID: "db", Operation: "o", What: cluster.OpMigrate})
	resizeDisk(t, s, idle, 1)
	for gib, want := range map[int64]cluster.NodeID{3: busy, 2: idle} {
		resizeDisk(t, s, busy, gib)
		in, _ := s.View().Instance("db")
		op, release := c.placeMove(in)
		if release(); op.Node != want {
			t.Errorf("with %d GiB on the busy host it goes to %q, want %s", gib, op.Node, want)
		}
	}
}
