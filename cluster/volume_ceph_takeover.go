package cluster

import "slices"

// This file requires a fence in each entry that takes an instance from a node without that node's
// report that the guest is gone. Every other way to a new writer waits for such a report: a volume
// stays attached until its node has detached it, also after a forced detach or a deletion.
//
// Nothing here has an effect on a node without a CephClient, which needs command set 14.

// maxFencedVolumes is how many volumes a fence lists. With more, it covers all.
const maxFencedVolumes = 2048

// fenceWriter requires a fence for a node that may run an instance's guest, in each Ceph cluster in
// which the instance can write.
func (s volumeState) fenceWriter(id InstanceID, node NodeID) {
	if s.t.cephClients.Len() == 0 {
		return
	}
	for _, v := range s.volumesOf(id) {
		c, ok := s.t.cephClient(s.t.cephOf(v), node)
		if a, _ := v.AttachmentTo(id); ok && !v.Traits.ReadOnly && !a.CDROM {
			s.requireFence(*c, v.ID)
		}
	}
}

// requireFence makes a client's fence cover a volume, or all volumes if id is empty.
func (s volumeState) requireFence(c CephClient, id VolumeID) {
	f := &c.Fence
	f.Taken, f.TakenAt = s.t.meta.Index, s.t.meta.Time
	if id == "" || len(f.Volumes) >= maxFencedVolumes {
		f.Volumes, f.AllVolumes = nil, true
	} else if at, found := slices.BinarySearch(f.Volumes, id); !found && !f.AllVolumes {
		f.Volumes = slices.Concat(f.Volumes[:at], []VolumeID{id}, f.Volumes[at:])
	}
	switch f.State {
	case "":
		s.setCephFence(c, CephFenceRequired)
	case CephFenceLifting:
		f.Restarted = false
		s.setCephFence(c, CephFenceAdding)
	default:
		s.putCephClient(&c)
	}
}

// fenceAfterMigration requires a fence for the end of a live migration that was not asked how it
// ended. old is the instance before the report of the outcome, and in after it.
func (s volumeState) fenceAfterMigration(old, in *Instance) {
	if m := old.Op.Move; old.Op.Step == StepAsking && in.Node != m.From {
		s.fenceWriter(in.ID, m.From)
	} else if old.Op.Step == StepMigrating && in.Op == nil && in.Node != m.To {
		if to, ok := s.t.nodes.Get(m.To); ok && to.Dead() {
			s.fenceWriter(in.ID, m.To)
		}
	}
}

// fenceRemoved requires a fence for a node that is being removed and may still run a guest. Without
// a fence, the node's records go.
func (s volumeState) fenceRemoved(node NodeID, placed []*Instance) {
	if s.t.cephClients.Len() == 0 {
		return
	}
	for _, in := range placed {
		if !in.isOff() {
			s.fenceWriter(in.ID, node)
		}
	}
	for in := range resolved(&s.t.operations, &s.t.instances, "") {
		if (in.Op.Step == StepMigrating || in.Op.Step == StepAsking) && in.Op.Move.To == node {
			s.fenceWriter(in.ID, node)
		}
	}
	for grave := range prefixed(&s.t.tombstones, string(node)+sep) {
		if in, ok := s.t.instances.Get(grave.Instance); !ok || in.Mode.Await == node || in.Wanted == WantDeleted {
			s.fenceWriter(grave.Instance, node)
		}
	}
	s.leaveSANPools(node)
	for _, c := range chosen(&s.t.cephClients, func(c *CephClient) bool { return c.Node == node && c.Fence.State == "" }) {
		s.dropCephClient(c)
	}
}

// fenceUnknown requires a fence over all volumes for nodes whose guests the state does not know,
// because it lacks the newest entries of the log.
func (s volumeState) fenceUnknown(unknown func(NodeID) bool) {
	for _, c := range chosen(&s.t.cephClients, func(c *CephClient) bool { return unknown(c.Node) }) {
		s.requireFence(*c, "")
		if c, _ = s.t.cephClient(c.Ceph, c.Node); c.Fence.State == CephFenceActive {
			s.setCephFence(*c, CephFenceAdding) // A lost entry may have lifted it.
		}
	}
}
