package cluster

import (
	"cmp"
	"fmt"
)

// A snapshot in a pool of kind PoolDir is charged the blocks of its file. Those include the blocks
// that a reflink still shares with the disk, because the guest may overwrite them all. The file never
// changes, so one report is enough. Quotas count the full size in any case.

// ChargeVolumeSnapshot records what a snapshot's file uses. For a snapshot that is not complete yet,
// it is refused with NoRoom if that space is promised to other disks, and the node then fails the
// snapshot. It is Stale if the node does not have the snapshot.
type ChargeVolumeSnapshot struct {
	ID        SnapshotID `json:"id"`
	Node      NodeID     `json:"node"`
	UsedBytes int64      `json:"used_bytes"`
}

// Kind implements Op.
func (*ChargeVolumeSnapshot) Kind() Kind { return 690 }

// SnapshotFloor returns the bytes that snapshots leave free in a pool: 5 %, and at most 50 GiB.
func SnapshotFloor(capacityBytes int64) int64 { return min(capacityBytes/20, 50<<30) }

// SnapshotChargeGiB returns what a snapshot of a disk is charged if its file uses so many bytes.
func SnapshotChargeGiB(usedBytes, sizeGiB int64) int64 {
	return max(1, giBFor(min(usedBytes, sizeGiB<<30)))
}

// ChargedGiB returns the space that the snapshot's file reserves on a node.
func (n *VolumeSnapshot) ChargedGiB() int64 { return cmp.Or(n.File.UsedGiB, n.SizeGiB) }

func (n *VolumeSnapshot) space() Space { return SpaceIn(n.Backend(), n.ChargedGiB()) }

// firstCharge returns the UsedGiB of a new snapshot. That is 0, for the full size, unless the node
// reports on the pool. shortage follows the node's name, and says that the pool is below its floor.
func (t *tables) firstCharge(b VolumeBackend, node NodeID) (gib int64, shortage string) {
	status, ok := t.poolStatus(b, node)
	if !ok || !b.Files() || !t.allKnow(commandSet16) {
		return 0, ""
	}
	if floor := SnapshotFloor(status.CapacityBytes); status.FreeBytes < floor {
		return 0, fmt.Sprintf("has %d MiB free in pool %s, and snapshots must leave %d MiB", status.FreeBytes>>20, b.name, floor>>20)
	}
	return 1, ""
}

// chargeShortage says why a node cannot charge a new snapshot so much more, or returns "".
func (t *tables) chargeShortage(node NodeID, more Space) string {
	if free := max(0, t.freeDiskGiB(node)); more.DiskGiB > free {
		return fmt.Sprintf("has only %d of the %d GiB needed in pool %s", free, more.DiskGiB, DefaultBackend().name)
	}
	return t.poolShortage(node, more)
}

// admitSnapshot sets the first charge of a new snapshot, or refuses it.
func (t *tables) admitSnapshot(n *VolumeSnapshot, node *Node) *Error {
	gib, why := t.firstCharge(n.Backend(), node.ID)
	switch {
	case why != "":
		return Errorf(NoRoom, "The node %s %s", t.hostInText(node.ID), why).Because(CausePoolSpace)
	case n.Backend().ClusterWide():
		return t.checkPoolTakes(n.Backend(), layerGiB(n.Backend(), n.SizeGiB))
	}
	n.File.UsedGiB = gib
	return t.checkSpace(node, n.space())
}

func (s volumeState) chargeSnapshot(o *ChargeVolumeSnapshot) ([]string, *Error) {
	old, ok := s.t.snapshots.Get(o.ID)
	if !ok || o.Node == "" || old.File.Node != o.Node || old.Backend().ClusterWide() {
		return nil, Errorf(Stale, "Snapshot %.64s was moved or deleted in the meantime.", o.ID)
	}
	n := old.Clone()
	n.File.UsedGiB = SnapshotChargeGiB(o.UsedBytes, n.SizeGiB)
	if why := s.t.chargeShortage(o.Node, n.space().Beyond(old.space())); why != "" && n.File.Format == "" {
		return nil, Errorf(NoRoom, "the host %s", why)
	}
	s.saveSnapshot(n)
	return []string{string(o.ID)}, nil
}

// rewrittenGiB returns the space that a volume's new file needs while it is made from a snapshot on
// a node, or 0 for its full size. The file replaces one that is reserved in full, so it needs only
// the snapshot's data, unless it is on another node or encryption fills its holes.
func (v *Volume) rewrittenGiB(node NodeID, usedGiB int64) int64 {
	if v.File.Node != node || len(v.Secret) > 0 {
		return 0
	}
	return usedGiB
}
