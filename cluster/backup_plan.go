package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

// BackupPlan says which node takes a backup, and what it reads.
type BackupPlan struct {
	Node NodeID // empty if the backup cannot be taken now

	// Instance is the instance whose hypervisor has the disks. If it is empty, no guest can write to
	// them, and the node reads them from their storage.
	Instance InstanceID
	Disks    []PlannedDisk

	// Replica is set instead of Instance if the node reads a stopped server's replica, because the
	// server's own copy is bad. The volumes in Disks then have the locations of their copies.
	Replica *ReplicaSource

	sizeGiB     int64
	fingerprint Hash   // changes whenever an attempt in progress must end
	wait        string // why the backup cannot begin now
	failure     string // why it never can
}

// ReplicaSource names the replica that a backup reads.
type ReplicaSource struct {
	Instance InstanceID
	Epoch    uint64
}

// PlannedDisk is one disk that a backup reads.
type PlannedDisk struct {
	Name     string
	Bytes    int64           // the least size that it has
	Volume   *Volume         // nil for a server's own disk
	Snapshot *VolumeSnapshot // of Volume, to be read in its place

	// A volume or snapshot without a file, and the root disk of an offloaded server, have the
	// content of an image, or else are empty.
	Image *BootImage
	Empty bool
}

// PlanBackup returns the plan of a backup that is being created. During an attempt, its disks stay
// those that the attempt began with.
func (v *View) PlanBackup(b *Backup) BackupPlan { return tablesOf(v).planBackup(b) }

// backupPlanner collects a plan from the records of the source.
type backupPlanner struct {
	BackupPlan
	t      *tables
	facts  []byte          // the input of the fingerprint
	shared []VolumeBackend // the cluster-wide backends that hold data to be read
	owner  NodeID          // of that data

	replica *Replica // that stands in for a bad copy
	suspect string   // why a disk must not be saved
}

func (t *tables) planBackup(b *Backup) BackupPlan {
	p := backupPlanner{t: t}
	switch {
	case b.IsCopy():
		p.planCopy(b)
	case b.Kind == BackupOfServer:
		p.planServer(b)
	case b.Kind == BackupOfVolume:
		p.planVolume(b)
	}
	if p.suspect != "" {
		if p.note(true); p.wait == "" { // A failover or a restore that is under way may bring good data.
			p.fail("%s", p.suspect)
		}
	}
	p.chooseNode(b)
	if p.wait != "" || p.failure != "" {
		p.Node = ""
	}
	for _, d := range p.Disks {
		p.sizeGiB += giBFor(d.Bytes)
	}
	p.fingerprint = sha256.Sum256(p.facts)
	return p.BackupPlan
}

// note adds to the fingerprint. Fingerprints are stored, so it takes only strings, numbers and
// booleans, whose text never changes.
func (p *backupPlanner) note(facts ...any) { p.facts = fmt.Appendln(p.facts, facts...) }

func (p *backupPlanner) waitFor(format string, args ...any) {
	p.wait = cmp.Or(p.wait, fmt.Sprintf(format, args...))
}

func (p *backupPlanner) fail(format string, args ...any) {
	p.failure = cmp.Or(p.failure, fmt.Sprintf(format, args...))
}

// requireNode notes that only the given node can read one of the disks.
func (p *backupPlanner) requireNode(node NodeID) {
	switch {
	case p.Node == "" || p.Node == node:
		p.Node = node
	case p.Instance != "":
		p.waitFor("a volume is not on its server's node yet")
	default:
		p.fail("the server is shelved and its volumes are on different nodes; back them up one by one")
	}
}

// chooseNode picks a node if no disk requires one: the owner of cluster-wide data, or else the
// target's collector, or else any node that reaches the data.
func (p *backupPlanner) chooseNode(b *Backup) {
	if p.Node != "" {
		return
	}
	target, _ := lookup(&p.t.backupTargets, b.Target)
	fits := func(n *Node) bool {
		return n.ID != b.Run.Avoid && !p.t.isDead(n.ID) && !slices.ContainsFunc(p.shared, func(b VolumeBackend) bool {
			return !n.ReachesBackend(b)
		})
	}
	for _, id := range []NodeID{p.owner, target.Collector} {
		if n, ok := p.t.nodes.Get(id); ok && fits(n) {
			p.Node = id
			return
		}
	}
	if len(p.shared) == 0 {
		p.Node = target.Collector
		if p.Node == "" || p.Node == b.Run.Avoid {
			p.waitFor("no node is in charge of the backup target")
		}
		return
	}
	for n := range values(&p.t.nodes) {
		if fits(n) {
			p.Node = n.ID
			return
		}
	}
	p.fail("no node can reach the volume's storage")
}

func (p *backupPlanner) planServer(b *Backup) {
	in, ok := p.t.instances.Get(InstanceID(b.Source.ID))
	switch {
	case !ok || in.Wanted == WantDeleted || in.Mode.Reclaim != 0:
		p.fail("the server was deleted")
		return
	case in.IsStandby():
		p.fail("the server belongs to a standby")
		return
	case in.Status.VM == VMError && (in.Node == "" || in.Times.Launched == 0):
		p.fail("the server is in error and has no disks")
		return
	}
	offloaded := in.Status.VM == VMOffloaded
	if p.noteInstance(in); !offloaded && !p.readReplica(in) {
		p.suspect = p.t.suspicion(in)
		p.readThrough(in)
	}
	if !in.Spec.Boot.Volume {
		root := PlannedDisk{Name: RootDiskID, Bytes: in.Spec.rootGiB(&in.Spec.Flavor) * gib}
		if offloaded {
			root.Image = p.shelvedImage(in)
		}
		p.Disks = append(p.Disks, root)
	}
	if local := in.Spec.LocalDisks(&in.Spec.Flavor); !offloaded { // Offloading discards these.
		for i, size := range local.EphemeralGiB {
			p.Disks = append(p.Disks, PlannedDisk{Name: EphemeralDiskID(i), Bytes: size * gib})
		}
		if local.SwapMiB > 0 && !slices.Contains(b.Excluded, SwapDiskID) {
			p.Disks = append(p.Disks, PlannedDisk{Name: SwapDiskID, Bytes: local.SwapMiB << 20})
		}
		p.Disks = slices.DeleteFunc(p.Disks, func(d PlannedDisk) bool { return in.Spec.Boot.IsMoved(d.Name) })
	}
	for v := range resolved(&p.t.volumesOf, &p.t.volumes, string(in.ID)+sep) {
		if b.excludes(v) {
			continue
		}
		if slices.ContainsFunc(p.writers(v), func(w *Instance) bool { return w.ID != in.ID }) {
			p.fail("another running server can write to volume %s", v.ID)
		}
		p.addVolume(v)
	}
}

func (p *backupPlanner) shelvedImage(in *Instance) *BootImage {
	img, ok := p.t.images.Get(in.Mode.Shelved)
	if !ok || img.Data == nil {
		p.fail("the image of the shelved server is gone")
		return nil
	}
	return &BootImage{Part: BootDisk, Image: img.ID, Root: img.Data.Root, Format: img.Format.Disk}
}

// noteInstance adds what decides where an instance's disks are and whether it writes to them.
func (p *backupPlanner) noteInstance(in *Instance) {
	p.note(in.ID, in.Node, in.Epoch, in.DiskEpoch(), in.Boot, in.MayWrite(), in.Mode.Rescue != nil, in.Mode.Await)
	if in.Op != nil {
		p.note(in.Op.ID, in.Op.Step)
	}
	if p.t.movesDisks(in.ID) {
		p.waitFor("the disks of server %s are being moved to another pool", in.ID)
	}
	if in.RunsFromBackup() {
		p.waitFor("server %s runs from a backup until its restore is complete", in.ID)
	}
	settled := in.Op == nil || in.Op.Step == StepWaiting
	if !settled || in.Status.Task != TaskNone || in.Status.VM == VMBuilding || in.Mode.Await != "" || in.Wanted == WantDeleted {
		p.waitFor("an operation on server %s is in progress", in.ID)
	}
}

// readThrough has the hypervisor of an instance read the disks.
func (p *backupPlanner) readThrough(in *Instance) {
	p.Instance, p.Node = in.ID, in.Node
	if in.Node == "" {
		p.waitFor("server %s has no host", in.ID)
	}
}

// readReplica has the node of a good replica read the disks of an instance whose own copy is suspect.
// It returns false if that is not needed or not possible. Only a hypervisor can save a running guest.
func (p *backupPlanner) readReplica(in *Instance) bool {
	r := p.t.goodReplica(in)
	if r == nil || p.t.suspicion(in) == "" || !in.rests() && !in.stoppedByDamage() || !r.Whole {
		return false
	}
	p.replica, p.Replica, p.Node = r, &ReplicaSource{in.ID, r.Epoch}, r.Node
	p.note(r.Node, r.Epoch, r.Round)
	return true
}

// writers returns the instances whose guests may write to a volume.
func (p *backupPlanner) writers(v *Volume) []*Instance {
	if v.Traits.ReadOnly {
		return nil
	}
	return p.t.writers(v)
}

func (p *backupPlanner) planVolume(b *Backup) {
	v, ok := p.t.volumes.Get(VolumeID(b.Source.ID))
	switch {
	case !ok:
		p.fail("the volume was deleted")
	case v.Project != b.Project:
		p.fail("the volume was transferred to another project")
	case b.Source.Snapshot != "":
		p.planSnapshot(v, b.Source.Snapshot)
	default:
		var server *Instance
		if len(v.Attachments) == 1 && !v.Backend().ClusterWide() {
			server, _ = p.t.instances.Get(v.Attachments[0].Instance)
		}
		switch writers := p.writers(v); {
		case server != nil && p.readReplica(server):
		case len(writers) > 1:
			p.fail("%d running servers can write to the volume", len(writers))
		case len(writers) == 1:
			p.readThrough(writers[0])
		}
		p.addVolume(v)
	}
}

func (p *backupPlanner) addVolume(v *Volume) {
	if c, copied := p.replica.Copy(v.ID); copied {
		v = v.asStoredAt(p.replica.Node, c)
	} else {
		p.suspect = cmp.Or(p.suspect, p.t.suspicion(v))
	}
	p.note(v.ID, v.Generation, v.SizeGiB, v.File.SizeGiB, v.File.Node, v.File.Place, v.File.Edition, v.Traits.ReadOnly)
	for _, a := range v.Attachments {
		p.note(a.ID, a.State)
		in, ok := p.t.instances.Get(a.Instance)
		if ok {
			p.noteInstance(in)
		}
		if !ok || a.State != Attached {
			p.waitFor("volume %s is being attached or detached", v.ID)
		}
	}
	switch v.Status {
	case VolumeAvailable, VolumeInUse, VolumeErrorExtending, VolumeOffered, VolumeReserved:
	case VolumeDeleting, VolumeErrorDeleting:
		p.fail("volume %s was deleted", v.ID)
	case VolumeError:
		p.fail("%s", cmp.Or(p.t.suspicion(v), fmt.Sprintf("volume %s is in error", v.ID)))
	default:
		p.note(v.Status)
		p.waitFor("volume %s is %s", v.ID, v.Status)
	}
	if v.File.Next.Node != "" {
		p.waitFor("volume %s is moving to another node", v.ID)
	}
	d := PlannedDisk{Name: string(v.ID), Bytes: cmp.Or(v.File.SizeGiB, v.SizeGiB) * gib, Volume: v}
	switch {
	case v.File.SizeGiB > 0:
		p.readData(v.Backend(), v.File.Node)
	case v.File.Node != "" || p.Instance != "":
		p.waitFor("volume %s is being created", v.ID)
	default:
		p.readOrigin(&d, v.Source)
	}
	p.Disks = append(p.Disks, d)
}

func (p *backupPlanner) planSnapshot(v *Volume, id SnapshotID) {
	n, ok := p.t.snapshots.Get(id)
	if !ok || n.File.Remove {
		p.fail("the snapshot was deleted")
		return
	}
	if n.Status != SnapshotAvailable && n.Status != SnapshotRestoring {
		p.fail("the snapshot is %s", n.Status)
	}
	p.note(n.ID, n.File.Node, n.File.Format)
	d := PlannedDisk{Name: string(v.ID), Bytes: n.SizeGiB * gib, Volume: v, Snapshot: n}
	if n.File.Format == "" {
		p.readOrigin(&d, n.Source)
	} else {
		p.readData(n.Backend(), n.File.Node)
	}
	p.Disks = append(p.Disks, d)
}

// readData notes where the data of a volume, or of its snapshot, can be read.
func (p *backupPlanner) readData(backend VolumeBackend, node NodeID) {
	if backend.ClusterWide() {
		p.shared, p.owner = append(p.shared, backend), cmp.Or(p.owner, node)
	} else {
		p.requireNode(node)
	}
}

// readOrigin plans a disk that has no data of its own yet.
func (p *backupPlanner) readOrigin(d *PlannedDisk, from *VolumeSource) {
	switch {
	case from == nil || from.Empty:
		d.Empty = true
	case !from.Root.IsZero():
		d.Image = &BootImage{Part: BootDisk, Image: from.Image, Root: from.Root, Format: from.Format, Container: from.Container}
	default:
		p.waitFor("volume %s is being created", d.Name)
	}
}
