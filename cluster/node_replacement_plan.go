package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

// ReturnWay says from which data a server of a dead host returns.
type ReturnWay string

// The ways to return. The first two lose nothing.
const (
	ReturnFromReplica ReturnWay = "replica"
	ReturnFromShared  ReturnWay = "shared" // all its disks are on shared storage
	ReturnFromCopy    ReturnWay = "copy"   // an outdated replica
	ReturnFromBackup  ReturnWay = "backup"
	ReturnNever       ReturnWay = "none" // it waits for its host, with its disks untouched
)

// ServerReturn is the plan for one server of a dead host, and its progress.
type ServerReturn struct {
	Server InstanceID `json:"server"`
	Name   string     `json:"name"`
	Order  int        `json:"order"` // as Instance.StartOrder
	Way    ReturnWay  `json:"way"`
	Backup BackupID   `json:"backup,omitempty"`
	Copy   uint64     `json:"copy,omitempty"` // KeptCopy.Number
	Data   Time       `json:"data,omitempty"` // that the backup or the copy is from

	// Kept are the volumes that keep newer data than the other disks get. Detached are those that the
	// backup or the copy lacks, and that stay on the host.
	Kept     []VolumeID `json:"kept,omitempty"`
	Detached []VolumeID `json:"detached,omitempty"`

	State ReturnState `json:"state"`
	Since Time        `json:"since,omitempty"` // when it set out, and later when it was back
	Why   string      `json:"why,omitempty"`   // it has failed or is left
}

// SoleCopy is an object whose data exists only on one node.
type SoleCopy struct {
	Type string // server, volume, volume_snapshot, server_snapshot or image
	ID   string
	Name string
}

// ReplacementPlan is what the replacement of a node would do.
type ReplacementPlan struct {
	Servers []ServerReturn // in start order
	Remains []SoleCopy     // what keeps the node in the cluster even if the plan succeeds
}

// Digest identifies what the plan loses. It does not change while servers fail over without a loss.
func (p *ReplacementPlan) Digest() string {
	h := sha256.New()
	for _, one := range p.Servers {
		if one.State == ReturnWaiting && (one.Way == ReturnFromBackup || one.Way == ReturnFromCopy) {
			fmt.Fprintln(h, one.Server, one.Backup, one.Copy, one.Detached)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8])
}

// PlanReplacement says how the servers of a node would return if it were confirmed dead now. It looks at
// every instance.
func (v *View) PlanReplacement(n *Node) ReplacementPlan { return tablesOf(v).planReplacement(n) }

func (t *tables) planReplacement(n *Node) (plan ReplacementPlan) {
	earlier, _ := lookup(&t.replacements, n.ID)
	for in := range values(&t.instances) {
		failedBefore := in.Node == "" && in.hasKeptCopyOn(n.ID)
		i := slices.IndexFunc(earlier.Servers, func(one ServerReturn) bool { return one.Server == in.ID && one.State == ReturnDone })
		switch {
		case in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || in.Mode.away():
		case in.IsStandby() && t.allKnow(commandSet18): // See StandbyCopy.
		case in.Node == n.ID || failedBefore:
			plan.Servers = append(plan.Servers, t.planReturn(in))
		case i >= 0 && n.Lost != nil && n.Lost.At <= earlier.Began: // The operator has accepted its loss before.
			plan.Servers = append(plan.Servers, earlier.Servers[i])
		}
	}
	slices.SortStableFunc(plan.Servers, func(a, b ServerReturn) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	plan.Remains = t.remainsOn(n, plan.Servers)
	return plan
}

func (i *Instance) hasKeptCopyOn(node NodeID) bool {
	return slices.ContainsFunc(i.Copies.Kept, func(c KeptCopy) bool { return c.Node == node })
}

// PlanReturn is the part of PlanReplacement that concerns one server. Its host need not be dead.
func (v *View) PlanReturn(in *Instance) ServerReturn { return tablesOf(v).planReturn(in) }

// planReturn chooses the newest data that has survived the instance's host.
func (t *tables) planReturn(in *Instance) ServerReturn {
	one := ServerReturn{Server: in.ID, Name: in.Spec.Name, Order: in.StartOrder(), State: ReturnWaiting}
	stays := func(why string) ServerReturn {
		one.Way, one.State, one.Why = ReturnNever, ReturnLeft, why
		return one
	}
	replica := in.CurrentReplica()
	switch {
	case t.hasSuccessor(in):
		return stays("A restored server has taken its place. Delete it if you no longer need its disks.")
	case in.betweenNodes() || in.Mode.Await != "":
		return stays("It was being moved, so another host may have its disks. Evacuate it.")
	case in.RunsFromBackup():
		return stays("It ran from a backup, and its writes are only on its host. `kilonova backup cancel-restore` discards them.")
	case in.Node == "" && in.Status.VM != VMError:
		return stays("It is in another operation.")
	case in.Node != "" && t.keepsDisks(in) && replica == nil:
		one.Way = ReturnFromShared
		return one
	case in.Node != "" && t.keepsDisks(in) && t.liveReplica(in) != nil:
		one.Way = ReturnFromReplica
		return one
	case in.Node != "" && t.liveReplica(in) != nil:
		return stays("Its replica lacks one of its disks: " + t.tied(in) + ".")
	case replica != nil:
		if holder, _ := lookup(&t.nodes, replica.Node); !holder.Dead() {
			return stays("The host of its replica is down too. Start that host, or confirm that it is dead.")
		}
	}
	backups := t.backupsOfServer(in, true)
	c, hasCopy := t.newestLiveCopy(in)
	switch {
	case hasCopy && (len(backups) == 0 || t.copyStanding(in, &c).compare(t.backupStanding(in, backups[0], true)) <= 0):
		one.Way, one.Copy, one.Data = ReturnFromCopy, c.Number, c.Time
		one.Detached = volumeIDs(t.volumesMissingFrom(in, c.replica()))
		one.Kept = volumeIDs(slices.DeleteFunc(collect(resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep)),
			func(v *Volume) bool { return !v.Backend().ClusterWide() }))
	case len(backups) > 0:
		b := backups[0]
		volumes := t.volumesAfterLoss(in, b)
		if in.Spec.Boot.Volume && !in.Spec.HasOwnEphemeral() && len(volumes.Restored) == 0 {
			return stays("Its newest backup has none of the volumes that are only on its host.")
		}
		one.Way, one.Backup, one.Data = ReturnFromBackup, b.ID, b.DataTime()
		one.Kept, one.Detached = volumeIDs(volumes.Survived), volumeIDs(volumes.Unsaved)
	case t.abandonedBackup(in, true) != nil:
		return stays("Its backups have only data that it has abandoned since. `kilonova backup restore` can restore one by its name.")
	case slices.ContainsFunc(in.Copies.Kept, func(c KeptCopy) bool { return c.Node != in.Node && !t.isDead(c.Node) }):
		return stays("It has no backup, and its copies are damaged or were passed over. `kilonova server recover` lists them.")
	default:
		return stays("It has no copy and no backup.")
	}
	return one
}

// newestLiveCopy returns the latest ancestor among the kept copies that can be used. It leaves out
// pinned ones, which an operator has passed over, and those in a pool that has failed.
func (t *tables) newestLiveCopy(in *Instance) (newest KeptCopy, ok bool) {
	for _, c := range in.Copies.Kept {
		judged := t.judgeKept(in, &c)
		usable := judged.Condition == CopyOutdated && !judged.Abandoned && !c.Pinned && c.Node != in.Node && !t.isDead(c.Node)
		usable = usable && !(t.allKnow(CommandSet20) && slices.ContainsFunc(c.Volumes, func(v ReplicaVolume) bool { return t.poolFailed(c.Node, v.Backend()) }))
		if usable && (!ok || t.copyStanding(in, &c).compare(t.copyStanding(in, &newest)) <= 0) {
			newest, ok = c, true
		}
	}
	return newest, ok
}

func volumeIDs(volumes []*Volume) (ids []VolumeID) {
	for _, v := range volumes {
		ids = append(ids, v.ID)
	}
	return ids
}

// RemainsOn returns what keeps the node of a replacement in the cluster, or nothing if it is gone.
func (v *View) RemainsOn(r *NodeReplacement) []SoleCopy {
	if n, ok := v.Node(r.Node); ok {
		return tablesOf(v).remainsOn(n, r.Servers)
	}
	return nil
}

// SoleCopiesOn returns what has data that would be lost with a node.
func (v *View) SoleCopiesOn(n *Node) []SoleCopy { return tablesOf(v).remainsOn(n, nil) }

// remainsOn lists what would be lost with a node. It leaves out the disks of the servers that are back or are
// expected back, because the operator has accepted that loss.
func (t *tables) remainsOn(n *Node, servers []ServerReturn) (all []SoleCopy) {
	accepted, detached := map[InstanceID]ReturnState{}, map[VolumeID]bool{}
	for _, one := range servers {
		if one.State != ReturnLeft && one.State != ReturnFailed {
			accepted[one.Server] = one.State
		}
		for _, id := range one.Detached {
			detached[id] = true
		}
	}
	for in := range values(&t.instances) {
		if state := accepted[in.ID]; (state == "" || state == ReturnDone) && t.needsNode(in, n.ID, state == ReturnDone) {
			all = append(all, SoleCopy{"server", string(in.ID), in.Spec.Name})
		}
	}
	for v := range resolved(&t.volumesOn, &t.volumes, string(n.ID)+sep) {
		copied := v.File.Copy.Serves() && !t.outOfReach(v.File.Copy.Node, v)
		if !v.Backend().ClusterWide() && !v.File.Remove && !copied && (len(v.Attachments) == 0 || detached[v.ID] || !t.goesWithServer(v, n.ID)) {
			all = append(all, SoleCopy{"volume", string(v.ID), v.Name})
		}
	}
	for v := range resolved(&t.copiesOn, &t.volumes, string(n.ID)+sep) {
		if v.File.Node != n.ID && t.isDead(v.File.Node) {
			all = append(all, SoleCopy{"volume", string(v.ID), v.Name})
		}
	}
	for one := range resolved(&t.snapshotsOn, &t.snapshots, string(n.ID)+sep) {
		if one.OnOneNode() && !one.File.Remove {
			all = append(all, SoleCopy{"volume_snapshot", string(one.ID), one.Name})
		}
	}
	for one := range values(&t.serverSnapshots) {
		if one.DependsOn(n.ID) {
			all = append(all, SoleCopy{"server_snapshot", one.ID, one.Name})
		}
	}
	for img := range values(&t.images) {
		if img.Data != nil && len(img.Data.Nodes) == 1 && img.Data.Nodes[0] == n.ID {
			all = append(all, SoleCopy{"image", string(img.ID), img.Name})
		}
	}
	copies := t.standbyCopiesOn(n.ID)
	return slices.DeleteFunc(all, func(c SoleCopy) bool { // A standby fetches its copies again.
		if one, ok := copies.Of(c.ID); ok && t.allKnow(CommandSet20) {
			return one.Lost == ""
		}
		m, held := t.standbyMembers.Get(c.ID)
		return held && !m.Original && t.allKnow(commandSet18)
	})
}

// goesWithServer reports whether a volume shares the fate of a server on the node.
func (t *tables) goesWithServer(v *Volume, node NodeID) bool {
	in, _ := lookup(&t.instances, v.Attachments[0].Instance)
	return in.Node == node && in.Wanted != WantDeleted && !in.Mode.away()
}

// needsNode reports whether an instance may have data on a node that it has nowhere else. With accepted, its
// pinned copies count only while it has no working disks.
func (t *tables) needsNode(in *Instance, node NodeID, accepted bool) bool {
	switch {
	case in.Wanted == WantDeleted:
		return false
	case in.Node == node:
		return !t.keepsDisks(in) || in.betweenNodes() || in.CurrentReplica() != nil && t.liveReplica(in) == nil
	case in.betweenNodes():
		return in.Op.Move.From == node || in.Op.Move.To == node
	case !in.hasKeptCopyOn(node) && !in.hasCurrentCopyOn(node):
		return false
	case t.primaryFailed(in) || t.disputed(in) || in.isOnItsWay() || in.RunsFromBackup() || in.Status.VM == VMError:
		return true
	}
	return !accepted && slices.ContainsFunc(in.Copies.Kept, func(c KeptCopy) bool { return c.Node == node && c.Pinned })
}
