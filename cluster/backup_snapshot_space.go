package cluster

import (
	"cmp"
	"slices"
)

// ChargeServerSnapshot is ChargeVolumeSnapshot for the disks of a ServerSnapshot.
type ChargeServerSnapshot struct {
	ID        string      `json:"id"`
	At        VolumePlace `json:"at"`
	UsedBytes []int64     `json:"used_bytes"` // of each disk; ignored for one in a cluster-wide pool
}

// Kind implements Op.
func (*ChargeServerSnapshot) Kind() Kind { return 691 }

// ChargedGiB returns the space that the disk's file reserves on a node.
func (d ServerSnapshotDisk) ChargedGiB() int64 { return cmp.Or(d.UsedGiB, d.SizeGiB) }

// Space returns what one copy of the snapshot reserves on its node.
func (n *ServerSnapshot) Space() (all Space) {
	for _, d := range n.Disks {
		all = all.Add(SpaceIn(d.Backend(), d.ChargedGiB()))
	}
	return all
}

// admitServerSnapshot sets the first charges of a new snapshot, or refuses it.
func (t *tables) admitServerSnapshot(n *ServerSnapshot) *Error {
	node, why := n.Files.At.Node, ""
	for i := 0; i < len(n.Disks) && why == ""; i++ {
		n.Disks[i].UsedGiB, why = t.firstCharge(n.Disks[i].Backend(), node)
	}
	layers := sanSpace{}
	for _, d := range n.Disks {
		if err := layers.add(t, d.Backend(), d.SizeGiB); err != nil {
			return err
		}
	}
	need := n.Space()
	if why = cmp.Or(why, t.poolShortage(node, need)); why != "" {
		return Errorf(Conflict, "No snapshot can be taken: the host of server %s %s.", n.Server, why)
	}
	if need.DiskGiB > max(0, t.freeDiskGiB(node)) {
		return Errorf(Conflict, "The host of server %s does not have %d GiB free for the snapshot.", n.Server, need.DiskGiB)
	}
	return nil
}

func (s backupState) chargeServerSnapshot(o *ChargeServerSnapshot) ([]string, *Error) {
	old, ok := s.t.serverSnapshots.Get(o.ID)
	if !ok || !old.hasData() || old.Files.At != o.At || len(o.UsedBytes) != len(old.Disks) {
		return nil, Errorf(Stale, "Snapshot %.64s was moved or deleted in the meantime.", o.ID)
	}
	n := old.clone()
	for i, d := range n.Disks {
		if !d.Backend().ClusterWide() {
			n.Disks[i].UsedGiB = SnapshotChargeGiB(o.UsedBytes[i], d.SizeGiB)
		}
	}
	if why := s.t.chargeShortage(o.At.Node, n.Space().Beyond(old.Space())); why != "" && n.Status == ServerSnapshotCreating {
		return nil, Errorf(NoRoom, "the host %s", why)
	}
	s.saveServerSnapshot(n)
	return []string{o.ID}, nil
}

// snapshotMoveShortage says why a snapshot cannot follow its server to a node yet, or returns "".
func (t *tables) snapshotMoveShortage(n *ServerSnapshot, to NodeID) string {
	if to == n.Files.At.Node || !t.allKnow(commandSet16) {
		return ""
	}
	if n.Space().DiskGiB > max(0, t.freeDiskGiB(to)) {
		return "has no disk space for the snapshot"
	}
	return t.poolShortage(to, n.Space())
}

// replacementSpace returns what a server's new disks take beside the old ones, while they are made
// from a backup or a snapshot. It sets UsedGiB in each volume's entry of disks.
func (t *tables) replacementSpace(b *Backup, in *Instance, volumes []*Volume, disks []RestoredVolume) Space {
	need, used, own := Space{DiskGiB: in.Resources().DiskGiB}, map[string]int64{}, int64(0)
	if n, ok := t.serverSnapshots.Get(string(b.ID)); ok && b.Kind == backupOfSnapshot {
		for _, d := range n.Disks {
			isVolume := slices.ContainsFunc(disks, func(r RestoredVolume) bool { return r.Disk == d.Name })
			if used[d.Name] = d.UsedGiB; !isVolume {
				own += d.UsedGiB
			}
		}
	}
	need.DiskGiB = cmp.Or(own, need.DiskGiB)
	for i, v := range volumes {
		disks[i].UsedGiB = v.rewrittenGiB(in.Node, used[disks[i].Disk])
		need = need.Add(SpaceIn(v.Backend(), cmp.Or(disks[i].UsedGiB, v.SizeGiB)))
	}
	return need
}
