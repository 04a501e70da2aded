package placement

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// An instance on the third of three nodes is to move. Its own node and one that was tried are ruled out, so it goes to the
// one that is left; a host that it was once made for does not hold it back.
func TestForMove_GoesWhereItIsNotRuledOut(t *testing.T) {
	l := newLedger(t, 3)
	c := l.create(0, 1)
	c.Items[0].Node, c.Spec.Scheduling.Host = cluster.NodeID(uid(3)), "n3"
	l.do(c)
	v := l.state.View()
	in, _ := v.Instance(c.Items[0].ID)
	x := newIndex(v, Options{})
	r := ForMove(v, in, nil, []cluster.NodeID{cluster.NodeID(uid(3)), cluster.NodeID(uid(1))}, "", false)
	if got, ok := x.Choose(&r); !ok || got.Node != cluster.NodeID(uid(2)) {
		t.Errorf("chose %q, %v", got.Node, ok)
	}
	if r.Resources != in.Resources() || len(r.needs.labels) != 1 {
		t.Errorf("asks for %+v", r)
	}
}

// A resize to the same node needs the new size there beside the old one, because both are held until it is confirmed.
func TestForMove_KeepsTheRoomThatTheInstanceHas(t *testing.T) {
	l := newLedger(t, 1)
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	l.do(c)
	v := l.state.View()
	in, _ := v.Instance(c.Items[0].ID)
	node, _ := v.Node(in.Node)
	x := newIndex(v, Options{})
	larger := in.Spec.Flavor
	larger.VCPUs = node.Capacity.Limit().VCPUs - in.Spec.Flavor.VCPUs
	if r := ForMove(v, in, &larger, nil, "n1", false); !chooses(x, &r) {
		t.Errorf("%d vCPUs do not fit beside %d", larger.VCPUs, in.Spec.Flavor.VCPUs)
	}
	larger.VCPUs++
	if r := ForMove(v, in, &larger, nil, "n1", false); chooses(x, &r) {
		t.Error("the room of the instance was counted as free")
	}
}

// An operator names a node that is disabled. Only by force does the instance go there.
func TestForMove_ForcedLeavesOutEveryFilterButCapacity(t *testing.T) {
	l := newLedger(t, 2)
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	l.do(c)
	l.do(&cluster.SetNodeService{ID: cluster.NodeID(uid(2)), Service: cluster.ServiceState{Disabled: true}})
	v := l.state.View()
	in, _ := v.Instance(c.Items[0].ID)
	x := newIndex(v, Options{})
	if r := ForMove(v, in, nil, []cluster.NodeID{in.Node}, "n2", false); chooses(x, &r) {
		t.Error("went to a disabled node")
	}
	if r := ForMove(v, in, nil, []cluster.NodeID{in.Node}, "n2", true); !chooses(x, &r) {
		t.Error("force did not help")
	}
	huge := in.Spec.Flavor
	huge.VCPUs = 1 << 20
	if r := ForMove(v, in, &huge, []cluster.NodeID{in.Node}, "n2", true); chooses(x, &r) {
		t.Error("force made room")
	}
}

func chooses(x *Index, r *Request) bool {
	_, ok := x.Choose(r)
	return ok
}

// The root disk of an instance is to have a copy, and one of its volumes lies on its own node alone. The copy
// goes to another node all the same.
func TestForReplica_VolumesDoNotHoldItBack(t *testing.T) {
	l := newLedger(t, 2)
	l.do(&cluster.CreateVolume{Volume: cluster.Volume{
		ID: "v", Project: cluster.ProjectID(short(2)), User: cluster.UserID(short(3)), Name: "v", SizeGiB: 1, Type: cluster.DefaultVolumeType,
	}})
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	c.Items[0].Volumes = []cluster.NewVolume{{Existing: "v", Attachment: cluster.Attachment{ID: "a", Instance: c.Items[0].ID}}}
	l.do(c)
	v := l.state.View()
	in, _ := v.Instance(c.Items[0].ID)
	x := newIndex(v, Options{})
	r := ForReplica(v, in)
	if got, ok := x.Choose(&r); !ok || got.Node != cluster.NodeID(uid(2)) {
		t.Errorf("the copy went to %q, %v", got.Node, ok)
	}
}

// An instance can go on only where its replica is, so that is where there is room for it. When there is none anywhere, a copy without room is better than no copy.
func TestForReplica_IsWhereTheInstanceCouldRun(t *testing.T) {
	l := newLedger(t, 3)
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	l.do(c)
	narrow := func(node int) {
		n, _ := l.state.View().Node(cluster.NodeID(uid(node)))
		small := n.Clone()
		small.Capacity.VCPUs, small.Capacity.VCPURatio = 0, 1000
		l.do(&cluster.UpdateNode{Node: *small})
	}
	for _, full := range []int{2, 3} {
		narrow(full)
		v := l.state.View()
		in, _ := v.Instance(c.Items[0].ID)
		x := newIndex(v, Options{})
		r := ForReplica(v, in)
		got, ok := x.Choose(&r)
		if full == 2 && (!ok || got.Node != cluster.NodeID(uid(3))) {
			t.Errorf("the copy went to %q, %v, and only the third node has room for the instance", got.Node, ok)
		}
		if full == 3 && (ok || !chooses(x, r.Otherwise)) {
			t.Errorf("without room for the instance it went to %q, or nowhere", got.Node)
		}
	}
}

// An instance goes on from its replica, whose node has no room left besides that. Its disks are there already, whatever the flavor calls them.
func TestForMove_WhatTheReplicaHasNeedsNoRoom(t *testing.T) {
	l := newLedger(t, 2)
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	c.Spec.Metadata = map[string]string{cluster.KeyReplicas: "2"}
	c.Spec.Flavor.Ephemeral, c.Spec.Flavor.SwapMiB = 7, 100
	l.do(c)
	in, _ := l.state.View().Instance(c.Items[0].ID)
	l.do(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	l.do(&cluster.PlaceReplica{ID: in.ID, Epoch: in.Epoch, Node: cluster.NodeID(uid(2)), Whole: true})
	in, _ = l.state.View().Instance(in.ID)
	l.do(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
	n, _ := l.state.View().Node(cluster.NodeID(uid(2)))
	full := n.Clone()
	full.Capacity.DiskGiB, full.Capacity.ReservedDiskGiB, full.Capacity.DiskRatio = in.Replica.DiskGiB, 0, 1000
	l.do(&cluster.UpdateNode{Node: *full})
	v := l.state.View()
	in, _ = v.Instance(in.ID)
	x := newIndex(v, Options{})
	if r := ForMove(v, in, nil, []cluster.NodeID{in.Node}, "", false); !chooses(x, &r) {
		t.Errorf("it does not go where its replica is: %v", x.Explain(&r).Reasons)
	}
}

// An instance and its volume go on from a replica, whose node has no room besides that. So it is as long as their node is a member, and when it was removed.
func TestForMove_VolumesInTheReplicaNeedNoRoom(t *testing.T) {
	l := newLedger(t, 3)
	for i := range 3 {
		n, _ := l.state.View().Node(cluster.NodeID(uid(i + 1)))
		known := n.Clone()
		known.Commands = cluster.CommandVersion
		l.do(&cluster.UpdateNode{Node: *known})
	}
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	c.Spec.Metadata = map[string]string{cluster.KeyReplicas: "2", cluster.KeyHA: "true"}
	c.Items[0].Volumes = []cluster.NewVolume{{New: &cluster.Volume{ID: "v", SizeGiB: 7, Type: cluster.DefaultVolumeType}, Attachment: cluster.Attachment{ID: "a"}}}
	l.do(c)
	in := func() *cluster.Instance { in, _ := l.state.View().Instance(c.Items[0].ID); return in }
	l.do(&cluster.ReportVolumes{Node: in().Node, Volumes: []cluster.VolumeReport{{ID: "v", Generation: 1, SizeGiB: 7}}})
	l.do(&cluster.ReportInstances{Node: in().Node, Reports: []cluster.InstanceReport{{ID: in().ID, Generation: in().Generation, Epoch: in().Epoch, Power: cluster.PowerRunning}}})
	if r := ForReplica(l.state.View(), in()); r.Resources.DiskGiB != in().Resources().DiskGiB+7 {
		t.Errorf("its replica asks for %+v", r.Resources)
	}
	l.do(&cluster.PlaceReplica{ID: in().ID, Epoch: in().Epoch, Node: cluster.NodeID(uid(2)), Whole: true})
	l.do(&cluster.ReportReplica{Node: in().Node, ID: in().ID, Epoch: in().Epoch, Replica: in().Replica.Epoch, Round: in().Replica.Round, State: cluster.ReplicaCurrent})
	n, _ := l.state.View().Node(cluster.NodeID(uid(2)))
	full := n.Clone()
	full.Capacity.DiskGiB, full.Capacity.ReservedDiskGiB, full.Capacity.DiskRatio = in().Replica.RoomGiB(), 0, 1000
	l.do(&cluster.UpdateNode{Node: *full})
	goes := func(when string) {
		t.Helper()
		x := newIndex(l.state.View(), Options{})
		r := ForMove(l.state.View(), in(), nil, []cluster.NodeID{in().Node}, "", false)
		if got, ok := x.Choose(&r); !ok || got.Node != full.ID {
			t.Errorf("%s it goes to %q: %v", when, got.Node, x.Explain(&r).Reasons)
		}
	}
	goes("from its node")
	l.do(&cluster.ProtectInstances{Node: in().Node, Guards: []cluster.Protection{{ID: in().ID, Epoch: in().Epoch}}})
	l.do(&cluster.RemoveNode{ID: in().Node, Force: true, Copies: true})
	goes("after its node was removed")
}
