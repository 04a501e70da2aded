package lead

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// addPool gives the first nodes the pool fast, each with its size in GiB.
func addPool(t *testing.T, s *cluster.State, sizes ...int64) {
	for i, gib := range sizes {
		n, _ := s.View().Node(member(i).ID)
		write(t, s, &cluster.AddStoragePool{Name: "fast", PoolKind: cluster.PoolDir, TypeID: "t-fast",
			Directories: []cluster.PoolDirectory{{Node: n.ID, Path: "/fast", ID: "d"}}})
		b, _ := s.View().Pool("fast")
		n = n.Clone()
		n.Host.Traits = append(n.Host.Traits, b.Trait())
		write(t, s, &cluster.UpdateNode{Node: *n})
		write(t, s, &cluster.ReportPool{Status: cluster.PoolStatus{Pool: "fast", Node: n.ID, CapacityBytes: gib << 30, FreeBytes: gib << 30}})
	}
}

// inPool asks for servers that boot from 10 GiB in the pool fast.
func inPool(count int) *cluster.CreateInstances {
	op := &cluster.CreateInstances{Request: "r", Project: "p", User: "u",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}, Boot: cluster.BootSource{Volume: true}}}
	for i := range count {
		id := fmt.Sprint("s", i)
		boot := cluster.Volume{ID: cluster.VolumeID(id), Project: "p", User: "u", SizeGiB: 10, Type: "fast"}
		op.Items = append(op.Items, cluster.NewInstance{ID: cluster.InstanceID(id), Name: id, Hostname: id,
			Volumes: []cluster.NewVolume{{New: &boot, Attachment: cluster.Attachment{ID: cluster.AttachmentID(id), Boot: true}}}})
	}
	return op
}

// A burst fills the two nodes that have a pool, also among so many nodes that only a few are compared.
// A burst that was not committed leaves no claim, and Apply accepts every choice.
func TestChooser_CountsSpaceInEachPool(t *testing.T) {
	for _, nodes := range []int{3, 100} {
		s, c := reserving(t, nodes, 0)
		c.Prepare(inPool(1))()
		addPool(t, s, 25, 13)
		c.Prepare(inPool(4))()
		op := inPool(4)
		release := c.Prepare(op)
		write(t, s, op)
		release()
		b, _ := s.View().Pool("fast")
		if one, two := s.View().PoolAllocatedGiB(b, member(0).ID), s.View().PoolAllocatedGiB(b, member(1).ID); one != 20 || two != 10 {
			t.Errorf("of %d nodes, the two with the pool have %d and %d GiB", nodes, one, two)
		}
		last, _ := s.View().Instance("s3")
		why := strings.Join(c.Explain(last).Reasons, "; ")
		for _, want := range []string{"only 5 of the 10 GiB needed in pool fast", "only 3 of the 10 GiB", "has no usable pool fast"} {
			if !strings.Contains(why, want) {
				t.Errorf("the explanation lacks %q: %s", want, why)
			}
		}
	}
}

// The pool has space for two servers, but for a replica of only one. The reserve is lost when that
// replica's node loses the pool. A drain of the pool does not prevent the replica.
func TestReserve_NeedsThePoolOnASecondNode(t *testing.T) {
	s, c := reserving(t, 3, 1)
	addPool(t, s, 25, 13)
	op := inPool(2)
	op.Spec.Metadata = map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}
	op.Spec.Scheduling.Host = member(0).Name
	release := c.Prepare(op)
	write(t, s, op)
	release()
	why := strings.Join(op.Items[1].Explanation.Reasons, "; ")
	if op.Items[0].Node == "" || op.Items[1].Node != "" || !strings.Contains(why, "reserved for failover") || !strings.Contains(why, "in pool fast") {
		t.Fatalf("the servers get the nodes %q and %q: %s", op.Items[0].Node, op.Items[1].Node, why)
	}
	server := func() *cluster.Instance { in, _ := s.View().Instance("s0"); return in }
	vol, _ := s.View().Volume("s0")
	write(t, s, &cluster.ReportVolumes{Node: vol.File.Node, Volumes: []cluster.VolumeReport{{ID: vol.ID, Generation: vol.Generation, SizeGiB: 10}}})
	in := server()
	write(t, s, &cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
		{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: cluster.PowerRunning}}})
	write(t, s, &cluster.DrainPool{Drain: cluster.PoolDrain{ID: "all", Pool: "fast", To: "local"}})
	place, release := c.placeReplica(server(), false)
	write(t, s, place)
	release()
	r := server().Replica
	write(t, s, &cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaCurrent})
	if _, kept := c.Reserve(); r.Node != member(1).ID || !kept {
		t.Fatalf("the replica is on %s, and the reserve is kept: %t", r.Node, kept)
	}
	n, _ := s.View().Node(r.Node)
	n = n.Clone()
	n.Host.Traits = slices.DeleteFunc(n.Host.Traits, func(t string) bool { return t == vol.Backend().Trait() })
	write(t, s, &cluster.UpdateNode{Node: *n})
	if _, kept := c.Reserve(); kept {
		t.Error("the reserve counts as kept although the replica's pool is gone")
	}
}
