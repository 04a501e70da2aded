package cluster

import (
	"iter"
	"slices"
	"strconv"

	"github.com/tidwall/btree"
)

// ServerSnapshot is the content of all disks and volumes of a server at one point in time. It is
// described and restored like a backup, but its data stays in the cluster: a volume in Ceph has a
// clone in its pool, and every other disk has a file on the server's node.
type ServerSnapshot struct {
	ID          string               `json:"id"`
	Name        string               `json:"name"` // unique among those of its server
	Description string               `json:"description,omitempty"`
	Project     ProjectID            `json:"project"`
	Server      InstanceID           `json:"server"`
	Status      ServerSnapshotStatus `json:"status"`
	Fault       string               `json:"fault,omitempty"` // of its creation, or of the last rollback or clone
	Created     Time                 `json:"created"`

	Saved    *BackupContents      `json:"saved,omitempty"`
	Disks    []ServerSnapshotDisk `json:"disks,omitempty"`
	Firmware FirmwareState        `json:"firmware,omitzero"`
	Quiesced bool                 `json:"quiesced,omitempty"`
	Files    ServerSnapshotFiles  `json:"files"`

	Schedule string `json:"schedule,omitempty"` // the ID of the schedule that took it

	// Temporary says that it was taken for one clone, and is deleted when that has ended.
	Temporary bool `json:"temporary,omitempty"`
}

// ServerSnapshotStatus is the status of a ServerSnapshot.
type ServerSnapshotStatus string

// The statuses of a server snapshot. A deleted one is hidden, and its record stays only until the
// nodes have removed its data.
const (
	ServerSnapshotCreating  ServerSnapshotStatus = "creating"
	ServerSnapshotAvailable ServerSnapshotStatus = "available"
	ServerSnapshotError     ServerSnapshotStatus = "error"
	ServerSnapshotDeleted   ServerSnapshotStatus = "deleted"
)

// ServerSnapshotDisk is one disk of a ServerSnapshot.
type ServerSnapshotDisk struct {
	Name    string `json:"name"`               // of a server's own disk, or the ID of a volume
	Bytes   int64  `json:"bytes"`              // as the guest sees it
	SizeGiB int64  `json:"size_gib"`           // that counts towards quotas
	UsedGiB int64  `json:"used_gib,omitempty"` // as SnapshotFile.UsedGiB
	Type    string `json:"type,omitempty"`     // as Volume.Type; empty for a server's own disk
	Pool    string `json:"pool,omitempty"`     // the Ceph pool that holds it; empty for a file
	Secret  []byte `json:"secret,omitempty"`   // as Volume.Secret

	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage
}

// ServerSnapshotFiles says where the data of a ServerSnapshot is. Each copy has a location number
// that is never reused, so a leftover file cannot be mistaken for a complete one.
type ServerSnapshotFiles struct {
	At        VolumePlace `json:"at,omitzero"`
	Next      VolumePlace `json:"next,omitzero"` // to which the files are being moved
	Given     uint64      `json:"given,omitempty"`
	MoveFault string      `json:"move_fault,omitempty"` // why the move has failed so far

	// Copies are on other nodes than At and Next.
	Copies []SnapshotCopy `json:"copies,omitempty"`

	// Obsolete lists the copies that their nodes must remove.
	Obsolete []ObsoleteSnapshotCopy `json:"obsolete,omitempty"`

	// These apply while the snapshot is being created. Fingerprint is that of a BackupPlan.
	Started     bool `json:"started,omitempty"`
	Fingerprint Hash `json:"fingerprint"`
}

// ObsoleteSnapshotCopy permits a node to remove the files of a ServerSnapshot at one location.
type ObsoleteSnapshotCopy struct {
	At    VolumePlace `json:"at"`
	Pools bool        `json:"pools,omitempty"` // it also removes the disks in Ceph and SAN pools
}

// DiskName returns the name under which a storage backend keeps disk number i at a location.
func (n *ServerSnapshot) DiskName(i int, place uint64) string {
	name := n.ID + "-disk" + strconv.Itoa(i)
	if n.Disks[i].Backend().ClusterWide() { // It never moves.
		return name
	}
	return name + "-" + strconv.FormatUint(place, 10)
}

// DiskIndex returns the number of the disk with a name, or -1.
func (n *ServerSnapshot) DiskIndex(name string) int {
	return slices.IndexFunc(n.Disks, func(d ServerSnapshotDisk) bool { return d.Name == name })
}

// Base returns the image on which the snapshot's root disk is an overlay, if it is one.
func (n *ServerSnapshot) Base() (BootImage, bool) {
	if n.Saved != nil {
		if i := slices.IndexFunc(n.Saved.Server.Images, isBootDisk); i >= 0 {
			return n.Saved.Server.Images[i], true
		}
	}
	return BootImage{}, false
}

func isBootDisk(b BootImage) bool { return b.Part == BootDisk }

// dropBase records that the root disk is complete without its image.
func (n *ServerSnapshot) dropBase() {
	saved, server := *n.Saved, *n.Saved.Server
	if server.Images = slices.DeleteFunc(slices.Clone(server.Images), isBootDisk); len(server.Images) == 0 {
		server.Images = nil
	}
	saved.Server, n.Saved = &server, &saved
}

// SizeGiB returns the size of all disks, and of those that are files on a node.
func (n *ServerSnapshot) SizeGiB() (total, local int64) {
	for _, d := range n.Disks {
		if total += d.SizeGiB; !d.Backend().ClusterWide() {
			local += d.SizeGiB
		}
	}
	return total, local
}

// DependsOn reports whether the snapshot has data that only the given node has.
func (n *ServerSnapshot) DependsOn(node NodeID) bool {
	return n.Files.At.Node == node && n.hasFiles() && len(n.Complete()) <= 1
}

func (n *ServerSnapshot) hasFiles() bool {
	return slices.ContainsFunc(n.Disks, func(d ServerSnapshotDisk) bool { return !d.Backend().ClusterWide() })
}

func (n *ServerSnapshot) hasData() bool {
	return n.Status == ServerSnapshotCreating || n.Status == ServerSnapshotAvailable
}

// copies returns every location that has, or may have, files of the snapshot.
func (n *ServerSnapshot) copies() []VolumePlace {
	all := []VolumePlace{n.Files.At, n.Files.Next}
	for _, c := range n.Files.Copies {
		if c.At.Place != 0 {
			all = append(all, c.At)
		}
	}
	for _, o := range n.Files.Obsolete {
		all = append(all, o.At)
	}
	return slices.DeleteFunc(all, func(p VolumePlace) bool { return p.Node == "" })
}

// clone returns a copy that may be changed. Saved, Firmware and the secrets are shared.
func (n *ServerSnapshot) clone() *ServerSnapshot {
	c := *n
	c.Disks, c.Files.Obsolete = slices.Clone(n.Disks), slices.Clone(n.Files.Obsolete)
	c.Files.Copies = slices.Clone(n.Files.Copies)
	return &c
}

type serverSnapshotTables struct {
	serverSnapshots    btree.Map[string, *ServerSnapshot]
	serverSnapshotsOf  btree.Map[string, string] // by server and name; without the deleted ones
	serverSnapshotWork btree.Map[string, string] // by the nodes that have something to do
	postponedSnapshots btree.Map[string, string] // those that await space, by ID
}

func (serverSnapshotTables) commands() []commandDef {
	return []commandDef{
		op("CreateServerSnapshot", backupState.createServerSnapshot).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("DeleteServerSnapshot", backupState.deleteServerSnapshot).
			guards(commandSet15, keepsCopies, obeysLock),
		op("ReportServerSnapshot", backupState.reportServerSnapshot).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("ChargeServerSnapshot", backupState.chargeServerSnapshot).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("CopyServerSnapshots", backupState.copyServerSnapshots).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("RollBackServer", backupState.rollBackServer).
			guards(commandSet15, keepsCopies, obeysLock),
		op("CloneServer", transactional(backupState.cloneServer)).
			guards(commandSet15, keepsCopies, ignoresLock),
	}
}

func (serverSnapshotTables) tables() []tableDef {
	return []tableDef{
		stored(185, func(t *tables) *btree.Map[string, *ServerSnapshot] { return &t.serverSnapshots }, backupState.putServerSnapshot),
		derived("server snapshots by server", func(t *tables) *btree.Map[string, string] { return &t.serverSnapshotsOf }),
		derived("work on server snapshots", func(t *tables) *btree.Map[string, string] { return &t.serverSnapshotWork }),
		derived("postponed server snapshots", func(t *tables) *btree.Map[string, string] { return &t.postponedSnapshots }),
	}
}

// ServerSnapshot finds a snapshot by its ID. It may be a deleted one.
func (v *View) ServerSnapshot(id string) (*ServerSnapshot, bool) {
	return tablesOf(v).serverSnapshots.Get(id)
}

// ServerSnapshots yields the snapshots of a server by name, or those of all servers if id is empty.
// It omits the deleted ones.
func (v *View) ServerSnapshots(id InstanceID) iter.Seq[*ServerSnapshot] {
	return tablesOf(v).snapshotsOfServer(id)
}

func (t *tables) snapshotsOfServer(id InstanceID) iter.Seq[*ServerSnapshot] {
	prefix := ""
	if id != "" {
		prefix = string(id) + sep
	}
	return resolved(&t.serverSnapshotsOf, &t.serverSnapshots, prefix)
}

// ServerSnapshotWork yields the snapshots that a node has to create, to fetch or to remove a copy of.
func (v *View) ServerSnapshotWork(node NodeID) iter.Seq[*ServerSnapshot] {
	return resolved(&tablesOf(v).serverSnapshotWork, &tablesOf(v).serverSnapshots, string(node)+sep)
}

// ServerSnapshotInUse reports whether a rollback or a clone is reading the snapshot.
func (v *View) ServerSnapshotInUse(id string) bool { return tablesOf(v).isRestored(BackupID(id)) }

func (s backupState) putServerSnapshot(n *ServerSnapshot) {
	if old, had := s.t.serverSnapshots.Get(n.ID); had {
		s.dropServerSnapshot(old)
	}
	s.t.serverSnapshots.Set(n.ID, n)
	if n.Status != ServerSnapshotDeleted {
		s.t.serverSnapshotsOf.Set(key(string(n.Server), n.Name), n.ID)
	}
	for _, p := range n.copies() {
		if p != n.Files.At && !slices.Contains(n.Complete(), p) || n.Status == ServerSnapshotCreating {
			s.t.serverSnapshotWork.Set(key(string(p.Node), n.ID), n.ID)
		}
	}
	if n.awaitsSpace() || n.copyAwaitsSpace() {
		s.t.postponedSnapshots.Set(n.ID, n.ID)
	}
	s.accountServerSnapshot(n, 1)
}

func (s backupState) dropServerSnapshot(n *ServerSnapshot) {
	s.t.serverSnapshots.Delete(n.ID)
	if n.Status != ServerSnapshotDeleted {
		s.t.serverSnapshotsOf.Delete(key(string(n.Server), n.Name))
	}
	for _, p := range n.copies() {
		s.t.serverSnapshotWork.Delete(key(string(p.Node), n.ID))
	}
	s.t.postponedSnapshots.Delete(n.ID)
	s.accountServerSnapshot(n, -1)
}

// saveServerSnapshot stores a snapshot, or drops a deleted one of which nothing is left.
func (s backupState) saveServerSnapshot(n *ServerSnapshot) {
	if len(n.Files.Obsolete) == 0 {
		n.Files.Obsolete = nil
	}
	if s.putServerSnapshot(n); n.Status == ServerSnapshotDeleted && n.Files.Obsolete == nil {
		s.dropServerSnapshot(n)
	}
}

// charges returns what the snapshot's volumes take of the quotas of their types, and the rest of
// what it takes of the project's quotas.
func (n *ServerSnapshot) charges() (volumes []charge, rest Usage) {
	rest.Snapshots = 1
	for _, d := range n.Disks {
		if d.Type == "" {
			rest.GiB += d.SizeGiB
		} else {
			volumes = append(volumes, charge{d.Type, Usage{GiB: d.SizeGiB}})
		}
	}
	return volumes, rest
}

// accountServerSnapshot adds a snapshot to its project's usage and its nodes' allocations, or
// subtracts it if sign is -1.
func (s backupState) accountServerSnapshot(n *ServerSnapshot, sign int64) {
	for _, p := range n.copies() {
		s.volume().reserve(p.Node, n.Space(), sign)
	}
	if !n.hasData() {
		return
	}
	volumes, rest := n.charges()
	s.quota().use(n.Project, Usage{Snapshots: sign * rest.Snapshots, GiB: sign * rest.GiB})
	for _, c := range volumes {
		s.quota().store(n.Project, c, sign)
	}
}

// serverSnapshots checks that each snapshot has its server and its nodes, and that no node may remove
// the data that it needs.
func (c *verifier) serverSnapshots() {
	t := tablesOf(c.v)
	for n := range values(&t.serverSnapshots) {
		c.snapshotCopies(n)
		seen := map[uint64]bool{}
		for _, p := range n.copies() {
			if c.optionalNode("server snapshot "+n.ID, p.Node); seen[p.Place] || p.Place > n.Files.Given {
				c.fail("server snapshot %s uses location %d twice, or never reserved it", n.ID, p.Place)
			}
			seen[p.Place] = true
		}
		if n.hasData() && slices.ContainsFunc(n.Files.Obsolete, func(o ObsoleteSnapshotCopy) bool { return o.Pools }) {
			c.fail("server snapshot %s is %s, but its disks in Ceph may be removed", n.ID, n.Status)
		}
		if in, ok := t.instances.Get(n.Server); n.Status != ServerSnapshotDeleted && (!ok || in.Project != n.Project) {
			c.fail("server snapshot %s belongs to instance %s of project %s, which does not exist", n.ID, n.Server, n.Project)
		}
	}
}
