package cluster

import (
	"cmp"
	"slices"
)

// The kinds of object that a drain moves.
const (
	DrainServer        = "server"
	DrainReplica       = "replica" // or a third copy
	DrainStandby       = "standby"
	DrainVolume        = "volume"
	DrainVolumeReplica = "volume_replica"
	DrainSnapshot      = "volume_snapshot"
)

// DrainItem is an object that has to leave a drained node. If it is not due, is not moving and has
// no reason, it waits for work that ends by itself.
type DrainItem struct {
	Kind     string
	ID, Name string // for a replica, those of its server or volume

	Due    bool   // its move may begin now
	Moving bool   // its move has begun
	Why    string // what keeps it on the node; an item that is also due is tried again
	Busy   bool   // that reason ends without a user

	Move  OperationKind // how a server leaves
	Alone bool          // once this server has begun to move, no other may

	// The kind says which of these is set.
	Server   *Instance
	Standby  *StandbyCopy
	Volume   *Volume
	Snapshot *VolumeSnapshot
}

// DrainConditions is what a drain depends on outside the state.
type DrainConditions struct {
	Down bool // the node does not respond

	// Obstacle says why an item that is due would fail to leave, such as for lack of capacity, or
	// returns "". A caller that finds that out by moving the item leaves it nil.
	Obstacle func(DrainItem) string
}

// DrainItems lists what a drain has yet to take off a node, in the order in which it is to leave. The
// leader begins the moves that are due, a plan repeats that on a fork, and the API shows the reasons.
func (v *View) DrainItems(node NodeID, o DrainOptions, c DrainConditions) []DrainItem {
	c.Down = c.Down || v.DeclaredDead(node)
	d := &drainList{DrainConditions: c, view: v, node: node, options: o, stuck: map[string]bool{}}
	d.addServers()
	if !o.KeepReplicas {
		d.addReplicas()
	}
	if !o.Reboot {
		d.addStandbys()
		d.addVolumes()
		d.addVolumeReplicas()
		d.addSnapshots()
	}
	return d.items
}

const (
	hostIsDown = "its host is down"
	willRetry  = " (will retry)"
)

// drainList collects the items of one node.
type drainList struct {
	DrainConditions
	view    *View
	node    NodeID
	options DrainOptions
	items   []DrainItem
	stuck   map[string]bool // by ID, the items so far that have a reason
}

func (d *drainList) add(it DrainItem) {
	if it.Due && it.Why == "" && d.Obstacle != nil {
		it.Why = d.Obstacle(it)
	}
	it.Name = cmp.Or(it.Name, it.ID)
	d.items, d.stuck[it.ID] = append(d.items, it), it.Why != ""
}

// addServers lists affinity groups first. Their members leave one by one, and no other server leaves
// meanwhile, because it might take the capacity that the first member has found for all.
func (d *drainList) addServers() {
	members, groupMoves := d.affinityMembers()
	listed := map[InstanceID]bool{}
	add := func(in *Instance, alone bool) {
		if listed[in.ID] || in.IsStandby() || d.options.Reboot && !in.KeepsHostUp() {
			return
		}
		it := d.server(in)
		it.Due, it.Alone, listed[in.ID] = it.Move != "" && !groupMoves, alone, true
		d.add(it)
	}
	for _, in := range members {
		add(in, true)
	}
	for in := range d.view.InstancesOn(d.node) {
		add(in, false)
	}
	for in := range d.view.UnderWay() { // The old disks stay until the move has ended.
		if in.Op.Move != nil && in.Op.Move.From == d.node {
			add(in, false)
		}
	}
}

func (d *drainList) server(in *Instance) DrainItem {
	it := DrainItem{Kind: DrainServer, ID: string(in.ID), Name: in.Spec.Name, Server: in}
	switch {
	case in.OnItsWay():
		it.Moving = true
	case in.Leftover(d.node):
		it.Why = "its migration or resize to another node is waiting for the user's confirmation"
	case d.Down:
		it.Why = hostIsDown
	default:
		it.Move, it.Why = d.view.WayOutIf(in, d.options.Cold)
		it.Busy = in.Busy()
		if failure := d.view.CameBack(in.ID); it.Move != "" && failure != "" && !d.view.MayDrainCold(in) {
			it.Why = failure + willRetry
		}
	}
	return it
}

// affinityMembers lists the node's members of affinity groups, first those whose group has others
// elsewhere, and reports whether a member of these groups is moving. One that waits for capacity
// after its node's death does not count, because it follows the others.
func (d *drainList) affinityMembers() (members []*Instance, moving bool) {
	var whole []*Instance
	seen := map[GroupID]bool{}
	for in := range d.view.InstancesOn(d.node) {
		g, ok := d.view.GroupOf(in)
		if !ok || g.Policy != Affinity || seen[g.ID] {
			continue
		}
		seen[g.ID] = true
		var here []*Instance
		apart := false
		for m := range d.view.GroupMembers(g.ID) {
			moving = moving || m.Drained() || m.OnItsWay() && m.Op.Step != StepPlacing
			apart = apart || m.Node != d.node && m.Node != ""
			if m.Node == d.node {
				here = append(here, m)
			}
		}
		if apart {
			members = append(members, here...)
		} else {
			whole = append(whole, here...)
		}
	}
	return append(members, whole...), moving
}

// addReplicas lists the copies of servers on other nodes. They leave even if this node is down.
func (d *drainList) addReplicas() {
	for in := range d.view.InstancesWithReplica() {
		if d.view.CopyLeaves(in, d.node) && (!d.options.Reboot || in.KeepsHostUp()) {
			d.add(DrainItem{Kind: DrainReplica, ID: string(in.ID), Name: in.Spec.Name, Server: in,
				Due: d.view.MayMoveReplica(in) || d.view.MayPlaceReplica(in), Why: d.view.CopyStays(in)})
		}
	}
}

// addStandbys lists the copies of standbys, which are dropped and fetched again on other nodes.
func (d *drainList) addStandbys() {
	for _, c := range d.view.StandbyCopiesOn(d.node) {
		why := c.Stays
		if n, ok := d.view.Node(d.node); ok && d.Down && !n.DeadForGood() {
			why = hostIsDown
		}
		d.add(DrainItem{Kind: DrainStandby, ID: c.Members[0].ID, Name: c.Members[0].Name, Standby: c, Due: why == "", Why: why})
	}
}

// addVolumes lists the detached volumes. Attached ones leave with their servers.
func (d *drainList) addVolumes() {
	for v := range d.view.VolumesOn(d.node) {
		if _, standby := d.view.StandbyMember(string(v.ID)); standby || v.Backend().ClusterWide() || len(v.Attachments) > 0 || v.File.Remove {
			continue
		}
		it := DrainItem{Kind: DrainVolume, ID: string(v.ID), Name: v.Name, Volume: v, Moving: d.receives(v.File.Next.Node)}
		it.Due = v.Leaves() && !it.Moving && !d.Down
		switch why := d.view.VolumeStays(v); {
		case d.Down:
			it.Why = hostIsDown
		case !v.Leaves() && v.Status != VolumeReverting: // A revert ends by itself.
			it.Why = "this volume is " + string(v.Status)
		case why != "":
			it.Why = why
		case v.Fault != "" && v.File.Progress == 0:
			it.Why = v.Fault + willRetry
		case it.Moving:
			it.Why = d.view.PoolIsAway(v.File.Next.Node, v.Backend())
		}
		d.add(it)
	}
}

// receives reports whether a move to a node can finish. What was going to a dead node goes to another.
func (d *drainList) receives(node NodeID) bool { return !d.view.DeclaredDead(node) }

func (d *drainList) addVolumeReplicas() {
	for v := range d.view.VolumesCopiedTo(d.node) {
		if v.File.Copy.Node != d.node || !v.File.Copy.Serves() {
			continue
		}
		it := DrainItem{Kind: DrainVolumeReplica, ID: string(v.ID), Name: v.Name, Volume: v, Moving: d.view.VolumeCopyComes(v)}
		if !it.Moving {
			it.Why = d.view.VolumeStays(v)
			it.Due = it.Why == ""
		}
		d.add(it)
	}
}

// addSnapshots lists the local snapshots of volumes. Each waits until its volume has left.
func (d *drainList) addSnapshots() {
	for n := range d.view.SnapshotsOn(d.node) {
		if n.Backend().ClusterWide() || n.File.Remove {
			continue
		}
		waits := d.view.SnapshotAwaitsVolume(n)
		it := DrainItem{Kind: DrainSnapshot, ID: string(n.ID), Name: n.Name, Snapshot: n, Moving: d.receives(n.File.Next)}
		it.Due = n.Movable() && n.Status != SnapshotError && !it.Moving && !waits && !d.Down
		switch away := d.view.PoolIsAway(d.node, n.Backend()); {
		case d.Down:
			it.Why = hostIsDown
		case waits && d.volumeIsStuck(n.Volume):
			it.Why = "this snapshot waits for its volume, which cannot move"
		case away != "":
			it.Why = away
		case n.Status == SnapshotCreating, n.Status == SnapshotRestoring: // These end by themselves.
		case !n.Movable(), n.Status == SnapshotError:
			it.Why = "this snapshot has failed or is lost: delete it"
		case n.Fault != "":
			it.Why = n.Fault + willRetry
		}
		d.add(it)
	}
}

// volumeIsStuck reports whether a volume cannot leave, or a server that it is attached to.
func (d *drainList) volumeIsStuck(id VolumeID) bool {
	v, ok := d.view.Volume(id)
	return d.stuck[string(id)] || ok && slices.ContainsFunc(v.Attachments, func(a Attachment) bool { return d.stuck[string(a.Instance)] })
}
