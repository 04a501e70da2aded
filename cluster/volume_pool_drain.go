package cluster

import (
	"cmp"
	"iter"
	"slices"
)

// PoolDrain has the leader move every disk out of a pool. It holds no list: what is left follows
// from the state, so a new leader continues where the last one was. The record stays after the last
// disk has left, until the drain is cancelled or the pool is removed.
type PoolDrain struct {
	ID             string `json:"id"`
	Pool           string `json:"pool"`
	Node           NodeID `json:"node,omitempty"` // empty: all nodes
	To             string `json:"to,omitempty"`   // empty: a pool is chosen for each server and volume
	BytesPerSecond int64  `json:"bytes_per_second,omitempty"`
	Created        Time   `json:"created"`
	Finished       Time   `json:"finished,omitempty"`
}

// drainAttempts is how often a drain tries to move a disk.
const drainAttempts = 3

// DrainPool begins a drain. It replaces that of the same pool and node, so failed moves are tried again.
type DrainPool struct {
	Drain PoolDrain `json:"drain"`
}

// EndPoolDrain cancels a drain and its moves. With Emptied it is instead the leader's statement that no
// disk is left, which is refused with Stale if one is.
type EndPoolDrain struct {
	ID      string `json:"id"`
	Emptied bool   `json:"emptied,omitempty"`
}

// Kind implements Op.
func (*DrainPool) Kind() Kind    { return 703 }
func (*EndPoolDrain) Kind() Kind { return 704 }

// PoolDrains yields the drains, by pool and node.
func (v *View) PoolDrains() iter.Seq[*PoolDrain] { return values(&tablesOf(v).drainedPools) }

func (t *tables) poolDrain(id string) *PoolDrain {
	for d := range values(&t.drainedPools) {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// poolDrained reports whether a drain covers a pool on a node.
func (t *tables) poolDrained(b VolumeBackend, node NodeID) bool {
	for d := range values(&t.drainedPools) {
		if d.Pool == b.name && (d.Node == "" || d.Node == node) {
			return true
		}
	}
	return false
}

// drainedOnlyOn reports whether a pool has a drain for one node. Copies then go to other nodes.
func (t *tables) drainedOnlyOn(b VolumeBackend, node NodeID) bool {
	_, ok := t.drainedPools.Get(key(b.name, string(node)))
	return ok && (b.named() || t.allKnow(commandSet19))
}

// ReplicaInDrainedPool reports whether a replica must leave its node for the drain of a pool there.
func (v *View) ReplicaInDrainedPool(r *Replica) bool { return tablesOf(v).replicaInDrainedPool(r) }

func (t *tables) replicaInDrainedPool(r *Replica) bool {
	return r.DiskGiB > 0 && t.drainedOnlyOn(DefaultBackend(), r.Node) ||
		slices.ContainsFunc(r.Volumes, func(c ReplicaVolume) bool { return t.drainedOnlyOn(c.Backend(), r.Node) })
}

func (d *PoolDrain) key() string { return key(d.Pool, string(d.Node)) }

func (s volumeState) putPoolDrain(d *PoolDrain) { s.t.drainedPools.Set(d.key(), d) }

func (s volumeState) drainPool(o *DrainPool) ([]string, *Error) {
	d := o.Drain
	if err := firstOf(checkID("Drain", d.ID), checkSpeedLimit(d.BytesPerSecond)); err != nil {
		return nil, err
	}
	from, known := s.t.backend(d.Pool)
	switch to, ok := s.t.backend(d.To); {
	case !known:
		return nil, missing("Pool", clip(d.Pool, maxID))
	case d.To != "" && !ok:
		return nil, missing("Pool", clip(d.To, maxID))
	case to == from:
		return nil, Errorf(Invalid, "A pool cannot be drained into itself.")
	case ok && s.t.poolDrained(to, d.Node):
		return nil, Errorf(Conflict, "The pool %s is drained, and takes no disks.", d.To)
	case d.Node != "" && from.ClusterWide():
		return nil, Errorf(Invalid, "All nodes share the pool %s, so it cannot be drained on one of them.", d.Pool)
	case !s.t.hasDrainedPool(&d):
		return nil, Errorf(Invalid, "The node does not have the pool %s.", d.Pool)
	case s.t.poolDrain(d.ID) != nil:
		return nil, Errorf(Conflict, "Drain %s exists already.", d.ID)
	}
	if old, ok := s.t.drainedPools.Get(d.key()); ok {
		for _, m := range s.t.allPendingDiskMoves() {
			if adopted := *m; m.Drain == old.ID {
				adopted.Drain = d.ID
				s.putDiskMove(&adopted)
			}
		}
	}
	d.Created, d.Finished = s.t.meta.Time, 0
	s.putPoolDrain(&d)
	s.markDraining(&d, true)
	return []string{d.ID}, nil
}

func (t *tables) hasDrainedPool(d *PoolDrain) bool {
	_, exists := t.backend(d.Pool)
	_, member := t.nodes.Get(d.Node)
	return exists && (d.Node == "" || member && t.poolIsOn(d.Pool, d.Node))
}

func (s volumeState) markDraining(d *PoolDrain, draining bool) {
	if d.Node != "" {
		s.t.nodeFeed.note(s.t.meta.Index, d.Node)
		s.touchCopies(d.Node)
	} else if d.Pool == DefaultBackend().name {
		for n := range values(&s.t.nodes) {
			s.t.nodeFeed.note(s.t.meta.Index, n.ID)
		}
	}
	if old, ok := s.t.storagePools.Get(d.Pool); ok && d.Node == "" {
		p := old.Clone()
		p.Draining, p.Revision = draining, s.t.meta.Index
		s.putStoragePool(p)
	}
}

func (s volumeState) endPoolDrain(o *EndPoolDrain) ([]string, *Error) {
	switch d := s.t.poolDrain(o.ID); {
	case d == nil:
		return nil, missing("Drain", clip(o.ID, maxID))
	case !o.Emptied:
		s.t.drainedPools.Delete(d.key())
		s.markDraining(d, false)
		for _, m := range slices.Backward(s.t.allPendingDiskMoves()) {
			if m.Drain == d.ID && m.State != DiskMoveSwitching {
				s.abandonDiskMove(*m, DiskMoveCancelled, "the drain was cancelled")
			}
		}
	case len(s.t.drainItems(d)) > 0:
		return nil, Errorf(Stale, "The pool %s still has disks.", d.Pool)
	case d.Finished == 0:
		done := *d
		done.Finished = s.t.meta.Time
		s.putPoolDrain(&done)
		s.event().announce(&LogEvent{
			Action: "storage_pool.drained", ObjectType: "storage_pool", Object: d.Pool, ObjectName: d.Pool, Message: "All disks have left the pool.",
		})
	}
	return []string{o.ID}, nil
}

// settlePoolDrains drops the drains whose pool or node was removed.
func (s volumeState) settlePoolDrains() {
	if s.t.drainedPools.Len() == 0 {
		return
	}
	for _, d := range chosen(&s.t.drainedPools, func(d *PoolDrain) bool { return !s.t.hasDrainedPool(d) }) {
		s.t.drainedPools.Delete(d.key())
	}
}

// PoolDrainItem is a server that has disks in a drained pool, or a volume that no single server has.
type PoolDrainItem struct {
	Instance InstanceID
	Name     string // of the server or the volume
	Disks    []string
	SizeGiB  int64

	// One of these says what happens next.
	Moving   *DiskMove
	Next     *MoveDisks // without its ID; Node would copy the disks
	Obstacle string
	Cause    Cause // of the obstacle

	Node NodeID
}

func (t *tables) drainItems(d *PoolDrain) (items []PoolDrainItem) {
	from, _ := t.backend(d.Pool)
	covers := func(node NodeID) bool { return d.Node == "" || d.Node == node }
	index := map[InstanceID]int{}
	add := func(in *Instance, disk movableDisk) {
		i, listed := index[in.ID]
		if !listed {
			i, index[in.ID] = len(items), len(items)
			items = append(items, PoolDrainItem{Instance: in.ID, Name: in.Spec.Name})
		}
		items[i].Disks, items[i].SizeGiB = append(items[i].Disks, disk.id), items[i].SizeGiB+disk.sizeGiB
	}
	if from.Default() {
		for in := range values(&t.instances) {
			for _, disk := range t.movableDisks(in) {
				if disk.volume == nil && covers(in.Node) && in.Wanted != WantDeleted {
					add(in, disk)
				}
			}
		}
	}
	for v := range values(&t.volumes) {
		if v.Backend() != from || !covers(v.File.Node) || v.File.Remove {
			continue
		}
		if len(v.Attachments) == 1 {
			if in, ok := t.instances.Get(v.Attachments[0].Instance); ok {
				add(in, volumeDisk(v))
				continue
			}
		}
		items = append(items, PoolDrainItem{Name: cmp.Or(v.Name, string(v.ID)), Disks: []string{string(v.ID)}, SizeGiB: v.SizeGiB})
	}
	return items
}

// PlanPoolDrain returns what a drain has left to move.
func (v *View) PlanPoolDrain(d *PoolDrain) []PoolDrainItem {
	t := tablesOf(v)
	failures, givenUp := map[string]int{}, map[string]string{}
	for m := range values(&t.diskMoves) {
		if m.Drain != d.ID || m.Pending() || m.Switched() {
			continue
		}
		disk := key(string(m.Instance), m.Disk)
		if failures[disk]++; failures[disk] >= drainAttempts || m.State == DiskMoveCancelled {
			givenUp[disk] = "It is not tried again until the drain is repeated: " + cmp.Or(m.Run.Error, m.Fault)
		}
	}
	items := t.drainItems(d)
	for i := range items {
		item := &items[i]
		if item.Moving, _ = t.movingDisk(item.Instance); item.Instance == "" {
			volume, _ := t.volumes.Get(VolumeID(item.Disks[0]))
			item.Moving, _ = t.diskMoves.Get(volume.Move)
		}
		if item.Moving != nil {
			continue
		}
		for _, disk := range item.Disks {
			item.Obstacle = cmp.Or(item.Obstacle, givenUp[key(string(item.Instance), disk)])
		}
		if item.Obstacle == "" {
			v.chooseDrainTarget(d, item)
		}
	}
	return items
}

// chooseDrainTarget finds the pool with the most free space that takes an item. Unless the drain names
// a pool, shared disks stay shared and local ones stay local.
func (v *View) chooseDrainTarget(d *PoolDrain, item *PoolDrainItem) {
	t := tablesOf(v)
	from, _ := t.backend(d.Pool)
	var most int64
	var refusal string
	for _, to := range t.backends() {
		plain, typed := t.poolVolumeType(to)
		if to.name != d.To && (d.To != "" || to == from || to.ClusterWide() != from.ClusterWide() || !typed || plain.Private) {
			continue
		}
		op := &MoveDisks{Instance: item.Instance, Disks: item.Disks, Pool: to.name, BytesPerSecond: d.BytesPerSecond, Admin: true, Drain: d.ID}
		if moves, err := t.planDiskMoves(op); err != nil {
			refusal, item.Cause = err.Message, err.Cause
		} else if !typed {
			refusal = "The pool " + to.name + " has no volume type."
		} else if free := v.PoolFreeGiB(to, moves[0].Run.Node); item.Next == nil || free > most {
			item.Next, item.Node, most = op, moves[0].Run.Node, free
		}
	}
	if item.Next == nil {
		item.Obstacle = cmp.Or(refusal, "There is no similar pool to move it to. Name one (--to).")
	}
}
