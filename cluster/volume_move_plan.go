package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
)

// This file decides whether disks may move. It changes nothing, so a drain can try each pool.

// movableDisk is a volume, or one of a server's own disks.
type movableDisk struct {
	id      string
	sizeGiB int64
	backend VolumeBackend
	volume  *Volume // nil for a server's own disk
}

func volumeDisk(v *Volume) movableDisk { return movableDisk{string(v.ID), v.SizeGiB, v.Backend(), v} }

// movableDisks returns the disks of an instance, beginning with its own ones.
func (t *tables) movableDisks(in *Instance) (all []movableDisk) {
	for _, d := range in.Spec.flavorDisks(&in.Spec.Flavor) {
		if in.Node != "" && !in.Spec.Boot.IsMoved(d.id) {
			all = append(all, movableDisk{id: d.id, sizeGiB: d.sizeGiB, backend: DefaultBackend()})
		}
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		all = append(all, volumeDisk(v))
	}
	return all
}

// derivedUUID returns a UUID that follows from another one and a name.
func derivedUUID(id, name string) string {
	h := sha256.Sum256([]byte(key(id, name)))
	h[6], h[8] = h[6]&0x0f|0x40, h[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])
}

func checkSpeedLimit(bytesPerSecond int64) *Error {
	return checkAmount("The speed limit", bytesPerSecond, 0, math.MaxInt64>>10)
}

// movedServer returns the instance whose disks an op moves, or "" for a detached volume.
func (t *tables) movedServer(o *MoveDisks) InstanceID {
	if o.Instance == "" && len(o.Disks) == 1 {
		if v, ok := t.volumes.Get(VolumeID(o.Disks[0])); ok && len(v.Attachments) > 0 {
			return v.Attachments[0].Instance
		}
	}
	return o.Instance
}

// planDiskMoves returns the moves that an op asks for, without their volume types.
func (t *tables) planDiskMoves(o *MoveDisks) ([]*DiskMove, *Error) {
	to, ok := t.backend(o.Pool)
	if !ok {
		return nil, missing("Pool", clip(o.Pool, maxID))
	}
	in, disks, err := t.disksToMove(o, to)
	if err == nil && in != nil {
		err = t.checkDiskChange(in, to)
	}
	if err != nil {
		return nil, err
	}
	var moves []*DiskMove
	needed := map[NodeID]int64{}
	for i, d := range disks {
		m := &DiskMove{
			ID: derivedUUID(o.ID, d.id), User: o.User, Disk: d.id, SizeGiB: d.sizeGiB, From: d.backend.Name(),
			To: DiskMoveTarget{Pool: to.name, Kind: to.kind}, BytesPerSecond: o.BytesPerSecond, Drain: o.Drain,
			IgnoreQuota: o.Admin, State: DiskMoveQueued, Created: t.meta.Time,
		}
		if in != nil {
			m.Project, m.Instance, m.Volume = in.Project, in.ID, VolumeID(derivedUUID(m.ID, "volume"))
			m.Run = DiskMoveRun{Node: in.Node, Live: in.keepsRunning(), Order: i, Epoch: in.Epoch, DiskEpoch: in.DiskEpoch(), Boot: in.Boot}
		}
		if v := d.volume; v != nil {
			m.Project, m.Volume = v.Project, v.ID
			if t.backingUp(v.ID, "") {
				return nil, Errorf(Conflict, "Volume %s is being backed up.", v.ID)
			}
			m.Run.Node = cmp.Or(m.Run.Node, t.diskMover(d, to))
			if err := t.checkMovableVolume(v, m); err != nil {
				return nil, err
			}
		}
		if d.volume == nil || d.volume.File.SizeGiB > 0 {
			needed[m.Run.Node] += d.sizeGiB
			if err := t.checkDiskMover(m.Run.Node, d, to, needed[m.Run.Node]); err != nil {
				return nil, err
			}
		}
		moves = append(moves, m)
	}
	if why := t.protectionLost(in, disks, to); why != "" && !o.AllowNoHA {
		return nil, Errorf(Conflict, "In the pool %s, %s. Choose another pool, or accept that", to.name, why).
			WithHint(" with the option --allow-no-ha of `kilonova server move-disks` or `kilonova volume move`.")
	}
	return moves, nil
}

// disksToMove returns the op's disks that are in another pool, and their instance if they have one.
func (t *tables) disksToMove(o *MoveDisks, to VolumeBackend) (in *Instance, disks []movableDisk, err *Error) {
	switch id := t.movedServer(o); {
	case id != "":
		if in, _ = t.instances.Get(id); in == nil {
			return nil, nil, missingInstance(id)
		}
		disks, err = t.movableDisks(in), t.checkMovableServer(in)
	case len(o.Disks) != 1:
		return nil, nil, Errorf(Invalid, "A move needs a server or one volume.")
	default:
		v, ok := t.volumes.Get(VolumeID(o.Disks[0]))
		if !ok {
			return nil, nil, missingVolume(VolumeID(clip(o.Disks[0], maxID)))
		}
		disks = []movableDisk{volumeDisk(v)}
	}
	for _, name := range o.Disks {
		if !slices.ContainsFunc(disks, func(d movableDisk) bool { return d.id == name }) {
			return nil, nil, Errorf(Invalid, "The server has no disk %.64q.", name)
		}
	}
	disks = slices.DeleteFunc(disks, func(d movableDisk) bool {
		return d.backend == to || len(o.Disks) > 0 && !slices.Contains(o.Disks, d.id)
	})
	if len(disks) == 0 {
		err = firstOf(err, Errorf(Conflict, "There is nothing to move: the disks are already in the pool %s.", to.name))
	}
	return in, disks, err
}

// keepsRunning reports whether an instance has a guest that nothing is about to stop or to restart.
func (i *Instance) keepsRunning() bool {
	return i.Node != "" && i.Op == nil && (i.Wanted == WantOn || i.Wanted == WantPaused) &&
		(i.Status.VM == VMActive || i.Status.VM == VMPaused) &&
		(i.Status.Task == TaskNone || i.Status.Task == TaskPausing || i.Status.Task == TaskUnpausing)
}

func (t *tables) checkMovableServer(in *Instance) *Error {
	switch name := in.Spec.Name; {
	case t.movesDisks(in.ID):
		return Errorf(Conflict, "The disks of server %s are already being moved.", name)
	case in.Op != nil || in.Status.Task != TaskNone || in.Mode.Await != "" || in.Mode.Restore != "" || in.RunsFromBackup() || in.Mode.GrowsFrom != nil:
		return Errorf(Conflict, "Server %s is in another operation.", name)
	case !in.keepsRunning() && !in.leavesVolumesAlone() || in.Mode.Rescue != nil:
		return Errorf(Conflict, "Server %s is %s. Its disks can move while it is running, paused or stopped.", name, in.Status.VM)
	case in.judgeReports().Wrong() || in.RecoversFrom() != 0 || t.doubted(in) != "":
		return Errorf(Conflict, "Server %s has to be recovered before its disks can move.", name)
	}
	for range t.creatingFrom(string(in.ID)) {
		return Errorf(Conflict, "Server %s is being backed up.", in.Spec.Name)
	}
	for n := range t.snapshotsOfServer(in.ID) {
		if n.Status == ServerSnapshotCreating {
			return Errorf(Conflict, "Snapshot %q of server %s is still being created.", n.Name, in.Spec.Name)
		}
	}
	return nil
}

// checkMovableVolume refuses a volume that is busy, or is not as the move expects it.
func (t *tables) checkMovableVolume(v *Volume, m *DiskMove) *Error {
	_, attached := v.AttachmentTo(m.Instance)
	unwritten := v.File.SizeGiB == 0 && v.File.Node == "" && !v.Source.Copies()
	switch {
	case len(v.Attachments) > 1:
		return Errorf(Conflict, "Volume %s cannot move while it is attached to several servers.", v.ID)
	case v.Status != VolumeAvailable && v.Status != VolumeInUse || v.Status != v.flow():
		return Errorf(Conflict, "Volume %s must be available or in-use to move, but it is %s.", v.ID, v.Status)
	case attached != (m.Instance != "") || v.SizeGiB != m.SizeGiB || v.Backend().Name() != m.From:
		return Errorf(Conflict, "Volume %s was detached, extended or retyped.", v.ID)
	case unwritten:
	case v.File.Next.Node != "" || !t.atRest(v) || !v.Backend().ClusterWide() && v.File.Node != m.Run.Node:
		return Errorf(Conflict, "Volume %s is being created, moved or copied.", v.ID)
	}
	return firstOf(t.checkNotLost(v), t.checkCopyable(v))
}

// diskMover chooses the node that copies a volume whose server has no node. It falls back to the
// node of the file, whose refusal says what is missing.
func (t *tables) diskMover(d movableDisk, to VolumeBackend) NodeID {
	v := d.volume
	if !d.backend.ClusterWide() || v.File.SizeGiB == 0 {
		return v.File.Node
	}
	var found NodeID
	for n := range values(&t.nodes) {
		inZone := to.ClusterWide() || v.Traits.Zone == "" || v.Traits.Zone == t.zoneOf(n)
		enabled := n.Host.Ready && !n.Witness && !n.Service.Disabled && !n.Service.Draining
		if (found == "" || n.ID == v.File.Node) && inZone && enabled && t.checkDiskMover(n.ID, d, to, d.sizeGiB) == nil {
			found = n.ID
		}
	}
	return cmp.Or(found, v.File.Node)
}

// checkDiskMover refuses a node that cannot read a disk, or cannot write sizeGiB to the target.
func (t *tables) checkDiskMover(id NodeID, d movableDisk, to VolumeBackend, sizeGiB int64) *Error {
	n, ok := t.nodes.Get(id)
	if !ok || t.isDead(id) {
		return Errorf(Conflict, "The host that has the disk %s is down.", d.id)
	}
	for _, b := range []VolumeBackend{d.backend, to} {
		if !n.ReachesBackend(b) {
			return t.unreachable(n, b)
		}
		if why := t.fenceAgainst(VolumeID(d.id), b, id); why != "" {
			return Errorf(Conflict, "The disk %s cannot move now: %s.", d.id, why)
		}
	}
	if t.poolDrained(to, id) {
		return Errorf(Conflict, "The pool %s is drained, and takes no disks.", to.name)
	}
	return t.checkPoolSpace(to, n, sizeGiB)
}

// fenceAgainst says why a node may not write a volume in a backend yet, or returns "".
func (t *tables) fenceAgainst(id VolumeID, b VolumeBackend, node NodeID) string {
	v := &Volume{ID: id}
	v.SetBackend(b)
	return t.cephWait(v, node)
}

// protectionLost says which protection against the loss of a host the disks would lose for good in
// a pool, or returns "". in is nil for a detached volume.
func (t *tables) protectionLost(in *Instance, moved []movableDisk, to VolumeBackend) string {
	if in == nil {
		after := []movableDisk{{backend: to}}
		if v := moved[0].volume; (v.AsksCopy() || t.projectAsksCopy(v)) && t.hostsReaching(moved) > 1 && t.hostsReaching(after) < 2 {
			return "the volume could have no replica, because no other host has that pool"
		}
		return ""
	}
	disks := t.movableDisks(in)
	if !in.HA() && !in.Spec.AsksReplica() && !t.asksReplica(in) || t.unprotectable(in, disks) != "" {
		return ""
	}
	for i, d := range disks {
		if slices.Contains(moved, d) {
			disks[i].backend = to
			disks[i].volume = cmp.Or(d.volume, &Volume{})
		}
	}
	if why := t.unprotectable(in, disks); why != "" {
		return "server " + in.Spec.Name + " could not fail over, because " + why
	}
	return ""
}

// unprotectable says why an instance with the given disks could never start on another host.
func (t *tables) unprotectable(in *Instance, disks []movableDisk) string {
	local, replicated := false, in.Spec.AsksReplica()
	for _, d := range disks {
		if d.backend.ClusterWide() || d.id == SwapDiskID && d.volume == nil { // A failover recreates such swap space.
			continue
		}
		if local = true; d.volume == nil {
			continue
		}
		if why := t.unreplicable(d.volume); why != "" {
			return "its volume " + d.id + " " + why
		}
		replicated = replicated || d.volume.Metadata[KeyReplicas] == twoReplicas
	}
	switch {
	case local && !replicated:
		return "it would have a disk on only one host, and asks for no replica"
	case t.hostsReaching(disks) < 2:
		return "no other host has all of its pools"
	}
	return ""
}

func (t *tables) hostsReaching(disks []movableDisk) (hosts int) {
	for n := range values(&t.nodes) {
		if !n.Witness && !slices.ContainsFunc(disks, func(d movableDisk) bool { return !n.ReachesBackend(d.backend) }) {
			hosts++
		}
	}
	return hosts
}
