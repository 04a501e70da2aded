package placement

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// ForMove makes the request of an instance that shall leave its node, or take another size on it. All that the instance
// asks of a node counts again, with the size and the extra specs of flavor; nil is the flavor that it has. Host, when it is
// set, is the name of the only node that will do, and forced leaves out the filters that are only policy. The excluded nodes
// are ruled out: the instance's own, unless it may stay, and those that were tried.
//
// The host that the instance was made for counts no more, as in Nova; its zone does. What the instance has on its node
// stays taken there, so the room for a move to the same node is looked for beside it. One that fails over goes to its current
// replica, also when its node takes no new instances, unless another host is named. The first of an affinity group to leave a drained node asks for the room
// of all: better that none goes than that they part.
func ForMove(v *cluster.View, in *cluster.Instance, flavor *cluster.Flavor, exclude []cluster.NodeID, host string, forced bool) Request {
	moved := *in
	if flavor != nil {
		moved.Spec.Flavor = *flavor
	}
	moved.Spec.Scheduling.Host, moved.Spec.Scheduling.Forced = host, forced
	needs, p := v.VolumeNeeds(in.ID), in.CurrentReplica()
	goesOn := p != nil && (in.Op == nil || in.Op.Kind == cluster.OpEvacuate) && (host == "" || isNamed(v, p.Node, host))
	if goesOn {
		goOnFrom(v, p, &moved)
		needs = v.VolumeNeedsBeside(in.ID, p)
	}
	r := withoutVolumes(v, &moved)
	r.failover = goesOn || in.Op != nil && in.Op.Kind == cluster.OpEvacuate
	r.needHardware(r.hardware, !slices.Contains(exclude, in.Node))
	if r.GoesOn = goesOn; goesOn && r.wishes != nil && r.wishes.group != nil {
		r.wishes.group.members.Copies = nil // wherever the others' are, it can go nowhere else
	}
	if w := r.wishes; in.Drained() && w != nil && w.group != nil && w.group.of.Policy == cluster.Affinity && len(w.group.members.Home) == 0 {
		r.Resources, w.group.members.Following = r.Resources.Add(w.group.members.Following), cluster.Resources{}
		r.pools, w.group.members.FollowingPools = w.group.members.FollowingPools, ""
	}
	if flavor != nil && in.Op != nil && in.Op.Kind == cluster.OpResize {
		r.addSpace(v.GrowthSpace(in, flavor))
	}
	r = r.withVolumes(v, needs)
	if o := r.Otherwise; o != nil && in.Node != "" && slices.Contains(exclude, in.Node) { // it leaves its volumes' node, and takes them along
		r = *o
	}
	r.Avoid = slices.Clone(exclude)
	return r.withPlatform(v, in)
}

// ForLoss makes the request that an instance would have if its node were lost now.
func ForLoss(v *cluster.View, in *cluster.Instance) Request {
	lost := *in
	lost.Op = &cluster.Operation{Kind: cluster.OpEvacuate, Step: cluster.StepPlacing, Move: &cluster.Move{From: in.Node}}
	return ForMove(v, &lost, nil, []cluster.NodeID{in.Node}, "", false)
}

func isNamed(v *cluster.View, id cluster.NodeID, name string) bool {
	n, ok := v.Node(id)
	return ok && n.Name == name
}

// goOnFrom leaves only the node that has the replica of an instance's disks, where they take no more room than it does. Hints of where others are would leave none.
func goOnFrom(v *cluster.View, r *cluster.Replica, in *cluster.Instance) {
	if n, ok := v.Node(r.Node); ok {
		in.Spec.Scheduling.Host = n.Name
	}
	in.Spec.Scheduling.Hints = nil
	more := max(0, in.Resources().DiskGiB-r.DiskGiB)
	f := &in.Spec.Flavor
	f.DiskGiB, f.Ephemeral, f.SwapMiB, in.Spec.Boot.MinDiskGiB = 0, more, 0, 0
	in.Spec.Boot.Moved = nil
}

// ForReplica makes the request of a copy of an instance's disks: a node that the instance could be on, other than its own, with room for them and for the
// volumes that are copied, too, and for the instance: it can go on there alone. Where those volumes are now does not count: that is the instance's own node.
// Otherwise a node will do that has no room for the instance now, and then the one that has old copies of the disks, with the room that those take.
//
// What binds the instance to others binds it to its own node. Of an affinity group the copies are to be together, so that the group can go on together, and that comes first.
func ForReplica(v *cluster.View, in *cluster.Instance) Request { return forCopy(v, in, in.Node) }

// ForThirdCopy is ForReplica for a node that has no usable copy of the disks yet. The instance must have a replica.
func ForThirdCopy(v *cluster.View, in *cluster.Instance) Request {
	if c := in.UsableThird(); c != nil {
		return forCopy(v, in, in.Node, in.Replica.Node, c.Node)
	}
	return forCopy(v, in, in.Node, in.Replica.Node)
}

func forCopy(v *cluster.View, in *cluster.Instance, avoid ...cluster.NodeID) Request {
	copied := *in
	copied.Spec.Scheduling.Host, copied.Spec.Scheduling.Forced = "", false
	r := withoutVolumes(v, &copied)
	r.setSpace(v.ReplicaSpace(in))
	r.copies = true
	r.requireBackends(v.VolumeNeeds(in.ID))
	r.Avoid = avoid
	if w := r.wishes; w != nil {
		w.together, w.same = false, nil
		if w.group != nil && w.group.of.Policy == cluster.Affinity {
			w.group = nil
		}
	}
	disks := r
	disks.Resources.VCPUs, disks.Resources.MemoryMiB = 0, 0
	r.Otherwise = &disks
	if r.hardware != nil { // A node where it could run once others have left is better than any.
		capable := disks
		capable.ifEmpty, capable.Otherwise, r.Otherwise, disks.hardware = true, &disks, &capable, nil
	}
	old, _ := v.OldCopies(in)
	if n, ok := v.Node(old); ok {
		instead := disks
		instead.Host = n.Name
		instead.setSpace(r.space().Beyond(v.OldCopySpace(in.ID, old)))
		disks.Otherwise = &instead
	}
	if n, ok := v.Node(v.CopiesBeside(in)); ok {
		with, without := r, disks
		with.Host, without.Host = n.Name, n.Name
		with.Otherwise, without.Otherwise = &without, &r
		return with
	}
	return r
}
