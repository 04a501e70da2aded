package cluster

import (
	"cmp"
	"slices"
	"strconv"
)

// This file rolls a replica back together with its server. The replica's node has a restore of its
// own, which reads its copy of the snapshot. If that is ready when the server switches to its new
// disks, its files are the new replica. Otherwise it is abandoned, and the replica becomes stale.

// ReplicaRestore marks a BackupRestore that writes the next replica of a server. Server.Epoch and the
// places of the volumes are then those of that replica.
type ReplicaRestore struct {
	Of      string `json:"of"`                // the ID of the server's own restore
	Ready   bool   `json:"ready,omitempty"`   // all disks are complete and durable
	Reports uint64 `json:"reports,omitempty"` // counts the node's reports of progress
}

// ReplicaRestores returns the restores that write replicas for a rollback, without the abandoned ones.
func (v *View) ReplicaRestores(id string) []*BackupRestore { return tablesOf(v).replicaRestores(id) }

func (t *tables) replicaRestores(id string) []*BackupRestore {
	return chosen(&t.backupRestores, func(r *BackupRestore) bool { return r.Replica.Of == id && !r.Abandoned })
}

// beginReplicaRestore adds the replica's part to a rollback that has just begun, if that is possible.
func (s backupState) beginReplicaRestore(id string, n *ServerSnapshot) {
	main, _ := s.t.backupRestores.Get(id)
	old, _ := s.t.instances.Get(n.Server)
	if old.CurrentReplica() == nil || n.Files.Copies == nil {
		return
	}
	in := old.Clone()
	r := &BackupRestore{Backup: main.Backup, Node: in.Replica.Node, Server: main.Server, FromSnapshot: true, Replica: ReplicaRestore{Of: id}}
	r.Server.Epoch = in.newEpoch()
	r.ID = id + "-" + strconv.FormatUint(r.Server.Epoch, 10)
	r.setSpace(main.space())
	for _, d := range main.Volumes {
		if !d.Backend().ClusterWide() {
			r.Volumes = append(r.Volumes, d)
		}
	}
	if !r.writesAllOwnDisks(in, n) || s.t.checkNewRestore(r.ID) != nil || s.t.replicaRestoreObstacle(r) != "" ||
		s.t.chargeShortage(r.Node, r.space()) != "" {
		return
	}
	for i, d := range r.Volumes {
		v, _ := s.t.volumes.Get(d.Volume)
		v = v.Clone()
		r.Volumes[i].Place = v.newPlace()
		s.volume().putVolume(v)
	}
	s.instance().saveInstance(in)
	s.putBackupRestore(r)
}

// writesAllOwnDisks reports whether the restore leaves no disk for the server's node to create.
func (r *BackupRestore) writesAllOwnDisks(in *Instance, n *ServerSnapshot) bool {
	spec := in.Spec
	spec.Boot = *r.Server.Boot
	local, written := spec.LocalDisks(&spec.Flavor), r.RestoredDisks(in, n.AsBackup())
	covered := func(name string) bool {
		return spec.Boot.IsMoved(name) || slices.ContainsFunc(written, func(d BackupDisk) bool { return d.Name == name })
	}
	for i := range local.EphemeralGiB {
		if !covered(EphemeralDiskID(i)) {
			return false
		}
	}
	return local.SwapMiB == 0 || covered(SwapDiskID)
}

// replicaRestoreObstacle says why the files of a restore can no longer become a replica, or returns "".
func (t *tables) replicaRestoreObstacle(r *BackupRestore) string {
	if main, ok := t.backupRestores.Get(r.Replica.Of); !ok || main.Abandoned || t.restoreObstacle(main) != "" {
		return "the rollback has ended"
	}
	in, _ := t.instances.Get(r.Server.ID)
	n, _ := t.serverSnapshots.Get(string(r.Backup))
	tombstone, _ := lookup(&t.tombstones, nodeKey(r.Node, in.ID))
	switch {
	case in.CurrentReplica() == nil || in.Replica.Node != r.Node || !t.mirrors(in) || in.judgeReports().Wrong():
		return "the replica is not current"
	case t.isDead(r.Node) || n.PlaceOn(r.Node) == 0 || tombstone.Epoch >= r.Server.Epoch:
		return "the replica's host cannot write the disks"
	case len(collect(t.local(in.ID))) != len(r.Volumes):
		return "the server has a volume that the snapshot lacks"
	}
	return ""
}

func (s backupState) reportReplicaRestore(old *BackupRestore, o *ReportBackupRestore) {
	if o.Error != "" {
		n, _ := s.t.serverSnapshots.Get(string(old.Backup))
		s.announceServerSnapshot(n, "server_snapshot.replicated", true,
			"The replica could not be rolled back, and will be resynchronized instead: "+cmp.Or(o.Detail, o.Error))
		s.abandonRestore(old, o.Error, "")
		return
	}
	r := *old
	// A later attempt writes the files again.
	r.Attempt, r.Replica.Ready = o.Attempt, o.Done || old.Replica.Ready && o.Attempt == old.Attempt
	r.Replica.Reports++
	s.putBackupRestore(&r)
}

// switchReplica gives a server that is switching to its new disks the replica that is ready, if any.
func (s backupState) switchReplica(main *BackupRestore, in *Instance) {
	for _, r := range s.t.replicaRestores(main.ID) {
		if !r.Replica.Ready || in.Replica == nil || in.Replica.Node != r.Node {
			continue
		}
		s.dropBackupRestore(r)
		next := &Replica{Node: r.Node, Epoch: r.Server.Epoch}
		for _, d := range r.Volumes {
			v, _ := s.t.volumes.Get(d.Volume)
			next.Volumes = append(next.Volumes, v.copyAt(d.Place))
		}
		s.instance().adoptRestoredReplica(in, next)
	}
}
