package cluster

import (
	"iter"
	"time"

	"github.com/tidwall/btree"
)

// DiskMove takes one disk to another pool. The disk is a volume, or a server's own disk, which
// becomes a volume. The source has every acknowledged write until the one command that names the
// target instead, so a move that ends earlier loses nothing. A server's disks move one at a time.
// See ReportDiskMove for the node's part.
type DiskMove struct {
	ID       string     `json:"id"`
	Project  ProjectID  `json:"project"`
	User     UserID     `json:"user,omitempty"`
	Instance InstanceID `json:"instance,omitempty"` // empty for a detached volume
	Disk     string     `json:"disk"`               // the ID of a volume, or one such as RootDiskID
	Volume   VolumeID   `json:"volume"`             // that has the data afterwards
	SizeGiB  int64      `json:"size_gib"`           // of that volume

	From           string         `json:"from"` // the name of the source's pool
	To             DiskMoveTarget `json:"to"`
	BytesPerSecond int64          `json:"bytes_per_second,omitempty"` // 0: no limit
	Drain          string         `json:"drain,omitempty"`            // the ID of the PoolDrain that asked for it
	IgnoreQuota    bool           `json:"ignore_quota,omitempty"`

	State       DiskMoveState `json:"state"`
	Run         DiskMoveRun   `json:"run"`
	CopiedBytes int64         `json:"copied_bytes,omitempty"`
	TotalBytes  int64         `json:"total_bytes,omitempty"`
	Fault       string        `json:"fault,omitempty"`
	Created     Time          `json:"created"`
	Finished    Time          `json:"finished,omitempty"`
}

// DiskMoveTarget is the pool that a disk moves to, and the type that its volume gets.
type DiskMoveTarget struct {
	Pool string   `json:"pool"`
	Kind PoolKind `json:"kind"`
	Type string   `json:"type"` // as Volume.Type
}

// DiskMoveRun says who copies a disk, and what must stay the same meanwhile.
type DiskMoveRun struct {
	Node  NodeID `json:"node,omitempty"`
	Live  bool   `json:"live,omitempty"`  // a running or paused guest has the disk open
	Order int    `json:"order,omitempty"` // among the moves of its server

	// These are the instance's.
	Epoch     uint64 `json:"epoch,omitempty"`
	DiskEpoch uint64 `json:"disk_epoch,omitempty"`
	Boot      uint64 `json:"boot,omitempty"`

	// These are set when the copy begins.
	Source  uint64 `json:"source,omitempty"`  // the place of a volume's file
	Place   uint64 `json:"place,omitempty"`   // of the target
	Edition uint64 `json:"edition,omitempty"` // of both

	Replica ReplicaMove `json:"replica,omitzero"`

	Error string `json:"error,omitempty"` // as the node reported it; only for administrators
}

// DiskMoveState is how far a DiskMove has come.
type DiskMoveState string

// The states of a disk move.
const (
	DiskMoveQueued    DiskMoveState = "queued" // behind another disk of its server
	DiskMoveCopying   DiskMoveState = "copying"
	DiskMoveSwitching DiskMoveState = "switching" // only its node, or the loss of its server there, ends it
	DiskMoveCleaning  DiskMoveState = "cleaning"  // switched; the node removes the server's own file
	DiskMoveDone      DiskMoveState = "done"
	DiskMoveFailed    DiskMoveState = "failed"
	DiskMoveCancelled DiskMoveState = "cancelled"
)

// diskMoveMemory is how long the last move of a disk is remembered.
const diskMoveMemory = 24 * time.Hour

// Own reports whether the source is one of a server's own disks, as opposed to a volume.
func (m *DiskMove) Own() bool { return m.Disk != string(m.Volume) }

// Backend returns the storage that holds the target.
func (m *DiskMove) Backend() VolumeBackend { return VolumeBackend{m.To.Pool, m.To.Kind} }

// Folder returns the name of the target in its backend.
func (m *DiskMove) Folder() string { return volumeFolder(m.Volume, m.Run.Place) }

// Switched reports whether the target has become the disk.
func (m *DiskMove) Switched() bool { return m.State == DiskMoveCleaning || m.State == DiskMoveDone }

// Pending reports whether the outcome of the move is still open.
func (m *DiskMove) Pending() bool { return m.State == DiskMoveQueued || m.running() }

func (m *DiskMove) running() bool { return m.State == DiskMoveCopying || m.State == DiskMoveSwitching }

// MoveDisks moves disks of a server, or a volume, to a pool. It reserves the space for all of them,
// or is refused. The result names the moves in the order in which they run.
type MoveDisks struct {
	ID       string     `json:"id"` // a UUID, from which the IDs of the new records follow
	Instance InstanceID `json:"instance,omitempty"`

	// Disks are named as in DiskMove.Disk. Without an instance, it is one volume. With one, an empty
	// list stands for every disk that is in another pool.
	Disks []string `json:"disks,omitempty"`

	Pool           string `json:"pool"`
	Type           string `json:"type,omitempty"` // in that pool; empty: one like the disk's present type
	BytesPerSecond int64  `json:"bytes_per_second,omitempty"`
	AllowNoHA      bool   `json:"allow_no_ha,omitempty"` // the server may lose its replica or its failover
	Admin          bool   `json:"admin,omitempty"`       // neither quotas nor private types stop it
	Drain          string `json:"drain,omitempty"`       // as DiskMove.Drain
	User           UserID `json:"user,omitempty"`
}

// CancelDiskMove ends a move that is not switching yet, and the moves that wait for it.
type CancelDiskMove struct {
	ID string `json:"id"`
}

// ReportDiskMove is a report of the node that moves a disk. It is idempotent, and is refused with
// Stale if the move has ended without a switch.
//
// For a live move, the node mirrors the disk with synchronous writes and commits DiskMoveSwitching.
// It then pauses the guest, pivots, commits DiskMoveDone, and only then resumes the guest. If that is
// refused, the guest must never run on the target. Any other move goes from copying to done.
type ReportDiskMove struct {
	ID          string        `json:"id"`
	Node        NodeID        `json:"node"`
	State       DiskMoveState `json:"state,omitempty"` // copying, switching, done or failed
	CopiedBytes int64         `json:"copied_bytes,omitempty"`
	TotalBytes  int64         `json:"total_bytes,omitempty"`
	Error       string        `json:"error,omitempty"`
	Cleaned     bool          `json:"cleaned,omitempty"` // ends DiskMoveCleaning; State is ignored

	// Unmirrors, with DiskMoveCopying, is all that the report says: the disk's mirror has to end for the copy.
	Unmirrors bool `json:"unmirrors,omitempty" since:"20"`

	// InSync, with DiskMoveDone, means that the server's disks equalled their replica at the switch.
	InSync bool `json:"in_sync,omitempty" since:"20"`
}

// Kind implements Op.
func (*MoveDisks) Kind() Kind      { return 700 }
func (*CancelDiskMove) Kind() Kind { return 701 }
func (*ReportDiskMove) Kind() Kind { return 702 }

func (o *MoveDisks) servers(v *View) []InstanceID { return []InstanceID{tablesOf(v).movedServer(o)} }

func (o *CancelDiskMove) servers(v *View) []InstanceID {
	m, _ := lookup(&tablesOf(v).diskMoves, o.ID)
	return []InstanceID{m.Instance}
}

type diskMoveTables struct {
	diskMoves        btree.Map[string, *DiskMove]
	pendingDiskMoves btree.Map[string, string]     // by server and order
	diskMovesOn      btree.Map[string, string]     // by the node that has something to do
	drainedPools     btree.Map[string, *PoolDrain] // by pool and node
}

func (diskMoveTables) commands() []commandDef {
	return []commandDef{
		op("MoveDisks", transactional(volumeState.moveDisks)).
			guards(commandSet16, outdatesReplica, obeysLock),
		op("CancelDiskMove", volumeState.cancelDiskMove).
			guards(commandSet16, keepsCopies, obeysLock),
		op("ReportDiskMove", volumeState.reportDiskMove).
			guards(commandSet16, reportedByHost, ignoresLock),
		op("ReportReplicaMove", volumeState.reportReplicaMove).
			guards(CommandSet20, reportedByHost, ignoresLock),
		op("DrainPool", volumeState.drainPool).
			guards(commandSet16, keepsCopies, noServer),
		op("EndPoolDrain", volumeState.endPoolDrain).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (diskMoveTables) tables() []tableDef {
	return []tableDef{
		stored(232, func(t *tables) *btree.Map[string, *DiskMove] { return &t.diskMoves }, volumeState.putDiskMove),
		stored(233, func(t *tables) *btree.Map[string, *PoolDrain] { return &t.drainedPools }, volumeState.putPoolDrain),
		derived("pending disk moves", func(t *tables) *btree.Map[string, string] { return &t.pendingDiskMoves }),
		derived("disk moves by node", func(t *tables) *btree.Map[string, string] { return &t.diskMovesOn }),
	}
}

// DiskMove finds a move by its ID.
func (v *View) DiskMove(id string) (*DiskMove, bool) { return tablesOf(v).diskMoves.Get(id) }

// DiskMoves yields the pending and the recent moves, by ID.
func (v *View) DiskMoves() iter.Seq[*DiskMove] { return values(&tablesOf(v).diskMoves) }

// DiskMovesOn yields the moves that a node has to copy, to switch or to clean up after.
func (v *View) DiskMovesOn(node NodeID) iter.Seq[*DiskMove] {
	return resolved(&tablesOf(v).diskMovesOn, &tablesOf(v).diskMoves, string(node)+sep)
}

// PendingDiskMoves yields the moves whose outcome is still open.
func (v *View) PendingDiskMoves() iter.Seq[*DiskMove] {
	return resolved(&tablesOf(v).pendingDiskMoves, &tablesOf(v).diskMoves, "")
}

// MovingDisk returns the move of an instance that is copying or switching.
func (v *View) MovingDisk(id InstanceID) (*DiskMove, bool) { return tablesOf(v).movingDisk(id) }

func (t *tables) movingDisk(id InstanceID) (*DiskMove, bool) {
	if all := t.diskMovesOf(id); len(all) > 0 {
		return all[0], true
	}
	return nil, false
}

func (t *tables) movesDisks(id InstanceID) bool { return len(t.diskMovesOf(id)) > 0 }

// diskMovesOf returns the pending moves of an instance. The first one is running.
func (t *tables) diskMovesOf(id InstanceID) []*DiskMove {
	if id == "" || t.pendingDiskMoves.Len() == 0 {
		return nil
	}
	return collect(resolved(&t.pendingDiskMoves, &t.diskMoves, string(id)+sep))
}

func (t *tables) allPendingDiskMoves() []*DiskMove {
	if t.pendingDiskMoves.Len() == 0 {
		return nil
	}
	return collect(resolved(&t.pendingDiskMoves, &t.diskMoves, ""))
}

func (m *DiskMove) pendingKey() string {
	return key(string(m.Instance), sortable(uint64(m.Run.Order)), m.ID)
}

func (s volumeState) putDiskMove(m *DiskMove) {
	if old, had := s.t.diskMoves.Set(m.ID, m); had {
		s.t.pendingDiskMoves.Delete(old.pendingKey())
		s.t.diskMovesOn.Delete(key(string(old.Run.Node), old.ID))
		s.reserveForMove(old, -1)
	}
	if m.Pending() {
		s.t.pendingDiskMoves.Set(m.pendingKey(), m.ID)
	}
	if m.running() || m.State == DiskMoveCleaning {
		s.t.diskMovesOn.Set(key(string(m.Run.Node), m.ID), m.ID)
	}
	s.reserveForMove(m, 1)
}

// reserveForMove reserves the space of the file that no other record accounts for, or with -1 frees it.
func (s volumeState) reserveForMove(m *DiskMove, sign int64) {
	if m.Pending() {
		s.reserve(m.Run.Node, SpaceIn(m.Backend(), m.SizeGiB), sign)
		if r := m.Run.Replica; r.Place != 0 {
			s.reserve(r.Node, SpaceIn(m.Backend(), m.SizeGiB), sign)
		}
	} else if m.State == DiskMoveCleaning {
		s.reserve(m.Run.Node, SpaceIn(DefaultBackend(), m.SizeGiB), sign)
	}
}

// diskMoves checks that moves and their volumes agree, and that no node may remove a target.
func (c *verifier) diskMoves() {
	t := tablesOf(c.v)
	for _, m := range t.allPendingDiskMoves() {
		if first, ok := t.movingDisk(m.Instance); m.running() != (!ok || first == m) {
			c.fail("disk move %s is %s out of turn", m.ID, m.State)
		}
		if !m.running() {
			continue
		}
		if why := t.diskMoveObstacle(m); why != "" && !c.saved {
			c.fail("disk move %s is %s, although %s", m.ID, m.State, why)
		}
		if _, ok := t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: m.Volume, Node: m.Run.Node, Place: m.Run.Place})); ok {
			c.fail("the target of disk move %s may be removed", m.ID)
		}
	}
	for m := range values(&t.diskMoves) {
		if _, ok := t.projects.Get(m.Project); !ok && m.Pending() {
			c.fail("disk move %s belongs to project %s, which does not exist", m.ID, m.Project)
		}
	}
	for d := range values(&t.drainedPools) {
		c.optionalNode("pool drain "+d.ID, d.Node)
	}
	for v := range values(&t.volumes) {
		if m, _ := lookup(&t.diskMoves, v.Move); v.Move != "" && (!m.running() || m.Volume != v.ID) {
			c.fail("volume %s names disk move %s, which does not move it", v.ID, v.Move)
		}
	}
}
