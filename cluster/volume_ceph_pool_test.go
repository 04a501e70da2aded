package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const testCephKey = "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="

func someCephPool(name string) *PutCephPool {
	return &PutCephPool{Pool: CephPool{
		ID: "pool-" + name, Name: name, Monitors: []string{"192.0.2.9:3300"}, Pool: "volumes", User: "kilonova", Key: testCephKey,
	}}
}

// cephPool registers a pool with a volume type of the same name, and lets the given nodes reach it.
func (w *testCluster) cephPool(name string, nodes ...NodeID) {
	w.t.Helper()
	w.do(someCephPool(name))
	w.do(volumeType("type-"+name, name, map[string]string{SpecBackend: name}))
	for _, id := range nodes {
		w.reachPool(id, name, true)
	}
}

func (w *testCluster) reachPool(id NodeID, pool string, reaches bool) {
	w.t.Helper()
	n, _ := w.s.View().Node(id)
	c, trait := n.Clone(), poolBackend(pool).Trait()
	c.Host.Traits = slices.DeleteFunc(c.Host.Traits, func(t string) bool { return t == trait })
	if reaches {
		c.Host.Traits = append(c.Host.Traits, trait)
	}
	w.do(&UpdateNode{Node: *c})
}

func poolVolume(id, pool string) *CreateVolume {
	o := someVolume(id)
	o.Volume.Type = pool
	return o
}

// Values that would change the meaning of Ceph's configuration or of a URI are refused, and no
// refusal shows the key.
func TestPutCephPool_RefusesBadFields(t *testing.T) {
	w := newTestCluster(t)
	for words, changes := range map[string][]func(*CephPool){
		"lower-case":   {func(p *CephPool) { p.Name = "Fast" }, func(p *CephPool) { p.Name = "a_b" }},
		"built-in":     {func(p *CephPool) { p.Name = BackendShared }},
		"name in Ceph": {func(p *CephPool) { p.Pool = "a/b" }, func(p *CephPool) { p.Pool = "-p" }},
		"Ceph user":    {func(p *CephPool) { p.User = "client.a" }, func(p *CephPool) { p.User = "a:conf=x" }},
		"cephx key":    {func(p *CephPool) { p.Key += "\n" }, func(p *CephPool) { p.Key = p.Key[:36] }},
		"monitors":     {func(p *CephPool) { p.Monitors = nil }},
		"Monitor 1":    {func(p *CephPool) { p.Monitors[0] = "a\nkey = b" }, func(p *CephPool) { p.Monitors[0] = "a:0" }},
	} {
		for _, change := range changes {
			o := someCephPool("fast")
			change(&o.Pool)
			w.refuse(o, Invalid, words)
			if text := fmt.Sprint(o.Pool.Check(), &o.Pool); strings.Contains(text, testCephKey[:30]) {
				t.Errorf("the key is shown: %s", text)
			}
		}
	}
	o := someCephPool("fast")
	o.Pool.Monitors = []string{"mon.example.org", "mon2:6789", "2001:db8::1", "[2001:db8::2]:3300"}
	w.do(o)
	o.Pool.ID = "other"
	w.refuse(o, Conflict, "exists already")
	p, _ := w.s.View().CephPool("fast")
	moved := p.Clone()
	moved.Pool = "elsewhere"
	w.refuse(&PutCephPool{Pool: *moved}, Invalid, "can be changed")
}

// A type may name a pool before it is registered. The pool cannot be removed while it holds data.
func TestCephPool_TypesFollowAndDataKeepsIt(t *testing.T) {
	w := newTestCluster(t)
	w.do(volumeType("t", "fast", map[string]string{SpecBackend: "fast", specProtocol: cephProtocol}))
	w.refuse(poolVolume("v", "fast"), Invalid, "No valid backend")
	w.do(someCephPool("fast"))
	w.refuse(poolVolume("v", "fast"), NoRoom, "no node can reach")
	w.reachPool(first, "fast", true)
	w.do(poolVolume("v", "fast"))
	if v := w.status("v", VolumeCreating); v.Backend().Pool() != "fast" || w.s.View().Allocated(first).DiskGiB != 0 {
		t.Fatalf("the volume is %+v, and its node has allocated %+v", v, w.s.View().Allocated(first))
	}
	w.made("v")
	w.refuse(&DeleteCephPool{ID: "pool-fast"}, Conflict, "volume v")

	w.do(&RetypeVolume{ID: "v", Type: DefaultVolumeType})
	v := w.volume("v")
	w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: v.Generation, Retyped: v.Retype.Place}}})
	w.refuse(&DeleteCephPool{ID: "pool-fast"}, Conflict, "old copy")
	w.do(&ReportVolumes{Node: first, Cleared: []ClearedPlace{{Volume: "v"}}})
	w.do(&DeleteCephPool{ID: "pool-fast"})
	w.refuse(poolVolume("w", "fast"), Invalid, "No valid backend")
}

// Two nodes reach different pools. Volumes, attachments and pending work stay with the right one.
func TestCephPool_OnlyNodesThatReachItUseIt(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.cephPool("fast", first)
	w.cephPool("slow", "n2")
	w.active("a")
	w.do(poolVolume("f", "fast"))
	w.do(poolVolume("s", "slow"))
	w.made("f")
	w.made("s")
	w.refuse(attach("s", "a"), Conflict, "cannot reach the Ceph pool slow")
	w.refuse(&RetypeVolume{ID: "s", Type: "fast"}, Invalid, "reaches the backends slow and fast")
	w.do(attach("f", "a"))
	if needs := w.s.View().VolumeNeeds("a"); needs != (VolumeNeeds{Pools: "fast"}) {
		t.Errorf("the instance needs %+v", needs)
	}

	w.do(&ExtendVolume{ID: "s", SizeGiB: 2})
	if ops := w.s.View().Stranded("n2", []NodeID{first}); len(ops) != 0 {
		t.Errorf("a node that does not reach the pool takes over: %+v", ops[0])
	}
	w.reachPool(first, "slow", true)
	w.reachPool("n2", "slow", false)
	n2, _ := w.s.View().Node("n2")
	for _, op := range w.s.View().Unreached(n2, []NodeID{first}) {
		w.do(op)
	}
	if v := w.volume("s"); v.File.Node != first {
		t.Errorf("the owner is %s", v.File.Node)
	}

	w.made("s")
	w.reachPool("n2", "slow", true)
	w.reachPool(first, "slow", false)
	clone := poolVolume("clone", "slow")
	clone.Volume.SizeGiB, clone.Volume.Source = 2, &VolumeSource{Volume: "s"}
	if w.do(clone); w.volume("clone").File.Node != "n2" {
		t.Errorf("the clone is made on %s", w.volume("clone").File.Node)
	}
}

// The only node that reaches a pool is removed. A copy must not come out empty, and the next node
// that reaches the pool takes the volume over.
func TestCephPool_VolumeOutlivesItsLastOwner(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.cephPool("fast", "n2")
	w.do(poolVolume("v", "fast"))
	w.made("v")
	w.do(&RemoveNode{ID: "n2"})
	clone := someVolume("clone")
	clone.Volume.Source = &VolumeSource{Volume: "v"}
	w.refuse(clone, Conflict, "No node can reach")
	w.reachPool(first, "fast", true)
	w.do(clone)
	if v := w.status("v", VolumeAvailable); v.File.Node != first || !w.volume("clone").Source.Copies() {
		t.Errorf("the volume is %+v, and the clone's source %+v", v.File, w.volume("clone").Source)
	}
}

// One pool can be registered once for each namespace. The layout never changes, and waits for the
// upgrade of all nodes.
func TestPutCephPool_NamespaceAndDataPool(t *testing.T) {
	w := newTestCluster(t)
	layout := func(name, namespace, dataPool string) *PutCephPool {
		o := someCephPool(name)
		o.Pool.FSID, o.Pool.Namespace, o.Pool.DataPool = "fsid", namespace, dataPool
		return o
	}
	w.editNode(first, func(n *Node) { n.Commands = commandSet15 - 1 })
	w.refuse(layout("a", "one", ""), Conflict, "upgraded")
	w.refuse(layout("a", "", "data"), Conflict, "upgraded")
	w.do(layout("plain", "", ""))
	w.editNode(first, func(n *Node) { n.Commands = CommandVersion })
	w.refuse(layout("a", "one/two", ""), Invalid, "namespace")
	w.refuse(layout("a", "one", "--data"), Invalid, "data pool")
	w.do(layout("a", "one", "data"))
	w.refuse(layout("b", "one", ""), Conflict, "registered as a")
	for _, changed := range []*PutCephPool{layout("a", "two", "data"), layout("a", "one", "")} {
		old, _ := w.s.View().CephPool("a")
		changed.Pool.Revision = old.Revision
		w.refuse(changed, Invalid, "can be changed")
	}
}
