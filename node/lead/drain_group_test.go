package lead

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const lastOfClan cluster.InstanceID = "33333332-3333-4333-8333-333333333333"

// clan has three instances of 1 GiB that belong together, off, on the sole node, which is drained; and other nodes with so much memory.
func clan(t *testing.T, memoryMiB ...int64) *book {
	b := newBook(t)
	sole, _ := b.View().Node(soleNode)
	b.apply(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 9, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for i, mib := range memoryMiB {
		n := sole.Clone()
		n.ID, n.Name, n.Address = cluster.NodeID(fmt.Sprintf("6a3c8a52-0000-4000-8000-00000000000%d", i+2)), fmt.Sprintf("n%d", i+2), fmt.Sprintf("192.0.2.%d", i+2)
		n.Revision, n.Capacity.MemoryMiB = 0, mib
		b.apply(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: *n})
	}
	b.apply(&cluster.CreateServerGroup{Group: cluster.ServerGroup{ID: "g", Project: "p1", User: "u1", Name: "clan", Policy: cluster.Affinity}})
	items := make([]cluster.NewInstance, 3)
	for i := range items {
		id := cluster.InstanceID(fmt.Sprintf("3333333%d-3333-4333-8333-333333333333", i))
		items[i] = cluster.NewInstance{ID: id, Name: "db", Hostname: "db", Node: soleNode, Explanation: &cluster.Explanation{Node: soleNode}}
	}
	b.apply(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1", Items: items, Spec: cluster.Spec{
		Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 1024, DiskGiB: 1}, Scheduling: cluster.Scheduling{Group: "g"}}})
	for in := range b.View().Instances() {
		b.tell(in, cluster.InstanceReport{Power: cluster.PowerRunning})
		b.apply(&cluster.SetPower{ID: in.ID, Request: "req-2", Wanted: cluster.WantOff})
	}
	for in := range b.View().Instances() {
		b.tell(in, cluster.InstanceReport{Power: cluster.PowerShutdown})
	}
	b.setDraining(soleNode, true)
	return b
}

// drains lets the leader do what it will, carries out its moves, and names the nodes of all instances afterwards.
func (b *book) drains(t *testing.T) string {
	for range 12 {
		b.leadMoves(5*time.Second, Lifecycle{}, nil)
		moving := 0
		for in := range b.View().UnderWay() {
			if moving++; in.Op.Step == cluster.StepCopying {
				b.apply(&cluster.AdvanceOperation{Node: in.Op.Move.To, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step, Done: true})
				now, _ := b.View().Instance(in.ID)
				b.tell(now, cluster.InstanceReport{Power: cluster.PowerShutdown})
			}
		}
		if moving > 1 {
			t.Errorf("%d of the group move at once", moving)
		}
	}
	var on []string
	for in := range b.View().Instances() {
		n, _ := b.View().Node(in.Node)
		on = append(on, n.Name)
	}
	return strings.Join(on, " ")
}

// stranger puts a fourth instance of that size beside the clan, which is in no group.
func (b *book) stranger() {
	const id = "23333330-3333-4333-8333-333333333333"
	b.setDraining(soleNode, false)
	b.apply(&cluster.CreateInstances{Request: "req-5", Project: "p1", User: "u1",
		Items: []cluster.NewInstance{{ID: id, Name: "x", Hostname: "x", Node: soleNode, Explanation: &cluster.Explanation{Node: soleNode}}},
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 1024, DiskGiB: 1}}})
	in, _ := b.View().Instance(id)
	b.tell(in, cluster.InstanceReport{Power: cluster.PowerRunning})
	b.apply(&cluster.SetPower{ID: id, Request: "req-6", Wanted: cluster.WantOff})
	in, _ = b.View().Instance(id)
	b.tell(in, cluster.InstanceReport{Power: cluster.PowerShutdown})
	b.setDraining(soleNode, true)
}

// burden gives the last of the clan a volume for which the second node has no room.
func (b *book) burden() {
	b.setDraining(soleNode, false)
	b.apply(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: "p1", User: "u1", Name: "v", SizeGiB: 10, Type: cluster.DefaultVolumeType}})
	b.apply(&cluster.AttachVolume{Volume: "v", Attachment: cluster.Attachment{ID: "a", Instance: lastOfClan}})
	in, _ := b.View().Instance(lastOfClan)
	b.apply(&cluster.ReportVolumes{Node: soleNode, Volumes: []cluster.VolumeReport{{ID: "v", SizeGiB: 10}},
		Attachments: []cluster.AttachmentReport{{Volume: "v", Instance: in.ID, Epoch: in.Epoch, Attached: true}}})
	b.shrink(otherNode, 8)
	b.setDraining(soleNode, true)
}

// The node of servers that belong together is drained. They go to one node that has room for all, although another is the emptier once the first is there. Where no node
// has room for all, or one of them cannot leave, or a node takes part that would not let them, they all stay.
func TestDrain_MovesAnAffinityGroupAsAWhole(t *testing.T) {
	for name, c := range map[string]struct {
		memoryMiB []int64
		before    func(*book)
		want      string
	}{
		"there is room":                  {memoryMiB: []int64{2900, 3100}, want: "n3 n3 n3"},
		"there is room for two":          {memoryMiB: []int64{2900, 2900}, want: "n1 n1 n1"},
		"another server wants that room": {memoryMiB: []int64{3100}, want: "n1 n2 n2 n2", before: (*book).stranger},
		"a volume has no room":           {memoryMiB: []int64{8192}, want: "n1 n1 n1", before: (*book).burden},
		"where the first went is drained, too": {memoryMiB: []int64{8192, 4096}, want: "n3 n3 n3", before: func(b *book) {
			b.leadMoves(5*time.Second, Lifecycle{}, nil)
			b.setDraining(otherNode, true)
		}},
		"one is in error": {memoryMiB: []int64{8192}, want: "n1 n1 n1", before: func(b *book) {
			b.apply(&cluster.ResetInstance{ID: lastOfClan, State: cluster.VMError})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := clan(t, c.memoryMiB...)
				if c.before != nil {
					c.before(b)
				}
				if got := b.drains(t); got != c.want {
					t.Errorf("they are on %s, want %s", got, c.want)
				}
			})
		})
	}
}

// A member that would fit by itself does not leave. Who drains its node is told that room was wanted for all.
func TestDrain_SaysThatAGroupFindsNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := clan(t, 2900)
		b.drains(t)
		if why := b.View().CameBack(lastOfClan); !strings.Contains(why, "For its whole affinity group") {
			t.Errorf("the reason is %q", why)
		}
	})
}
