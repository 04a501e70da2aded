package cluster

import (
	"fmt"
	"slices"
	"time"
)

// DiskCopies is what the state knows about an instance's disks besides their replica.
// Instance.Clone shares its parts: replace them, never write into them.
type DiskCopies struct {
	Count  uint64      `json:"count,omitempty"` // the number of the last KeptCopy
	Kept   []KeptCopy  `json:"kept,omitempty"`  // oldest first
	Damage *DiskDamage `json:"damage,omitempty"`
	Scrub  *Scrub      `json:"scrub,omitempty"`

	Dispute *DiskDispute `json:"dispute,omitempty"`
}

// KeptCopy is an outdated but consistent state of an instance's disks: a replica as it was when it
// stopped being current, or the disks that the instance left on a node. While the record exists, the
// node saves those files before anything deletes them or overwrites them out of order. The record is
// dropped when the instance has a current replica again, unless it is pinned.
type KeptCopy struct {
	Number  uint64          `json:"number"`
	Node    NodeID          `json:"node"`
	Time    Time            `json:"time"`  // it has every write that was acknowledged before this
	Epoch   uint64          `json:"epoch"` // that the instance's own disks were made for
	DiskGiB int64           `json:"disk_gib"`
	Volumes []ReplicaVolume `json:"volumes,omitempty"`
	Base    []BootImage     `json:"base,omitempty"` // the root disk's base image, if it has one
	Note    string          `json:"note,omitempty"` // why it is out of date

	// Pinned means that it may have data that the instance's disks lack. It then reserves its space,
	// and stays until an operator discards it or the instance is deleted.
	Pinned  bool `json:"pinned,omitempty"`
	Damaged bool `json:"damaged,omitempty"` // its node has reported it as damaged

	// Timelines describe its data, by the ID of the instance or the volume.
	Timelines map[string]Timeline `json:"timelines,omitempty"`
}

// RoomGiB returns the size of the copy's disks.
func (c *KeptCopy) RoomGiB() int64 { return c.replica().RoomGiB() }

// Volume returns where the copy had a volume when it was recorded.
func (c *KeptCopy) Volume(id VolumeID) (ReplicaVolume, bool) { return c.replica().Copy(id) }

func (c *KeptCopy) replica() *Replica { return &Replica{DiskGiB: c.DiskGiB, Volumes: c.Volumes} }

// KeptCopy finds a kept copy by its number.
func (i *Instance) KeptCopy(number uint64) (KeptCopy, bool) {
	for _, c := range i.Copies.Kept {
		if c.Number == number {
			return c, true
		}
	}
	return KeptCopy{}, false
}

// HasOtherCopy reports whether the instance could start from other disks than those on its node.
func (i *Instance) HasOtherCopy() bool { return len(i.Copies.Kept) > 0 || i.CurrentReplica() != nil }

// DiscardCopy lets a node delete or overwrite a kept copy.
type DiscardCopy struct {
	ID   InstanceID `json:"id"`
	Copy uint64     `json:"copy"` // KeptCopy.Number

	// Node is empty if an operator asks. Otherwise it is the instance's node, which has checked its own
	// disks, and Note says why the copy cannot be kept while the replica is resynchronized.
	Node NodeID `json:"node,omitempty"`
	Note string `json:"note,omitempty"`
}

// Kind implements Op.
func (*DiscardCopy) Kind() Kind { return 173 }

func (s instanceState) discardCopy(o *DiscardCopy) ([]string, *Error) {
	old, err := s.withCopies(o.ID)
	if err != nil {
		return nil, err
	}
	c, ok := old.KeptCopy(o.Copy)
	aside, isAside := s.t.setAsideNumbered(o.ID, o.Copy)
	switch {
	case !ok && isAside && o.Node == "":
		return s.applyDropSetAsideCopy(&DropSetAsideCopy{Node: aside.Copy.Node, ID: aside.ID})
	case !ok:
		return nil, missingCopy(o.ID, o.Copy)
	case old.RecoversFrom() == o.Copy:
		return nil, Errorf(Conflict, "Instance %s is being recovered from copy %d.", o.ID, o.Copy)
	case o.Node != "" && (o.Node != old.Node || c.Pinned || s.t.primaryFailed(old) || s.t.disputed(old)):
		return nil, Errorf(Stale, "Copy %d of instance %s is still needed.", o.Copy, o.ID)
	}
	in := old.Clone()
	in.dropCopies(func(c KeptCopy) bool { return c.Number == o.Copy })
	if o.Node != "" {
		s.event().announceInstance(in, "server.copy_not_kept", false,
			fmt.Sprintf("The resynchronization of the replica overwrites %s: %s", s.t.describeCopy(c), o.Note))
	}
	if in.Copies.Dispute != nil && !in.hasOtherSide() {
		in.endDispute()
	}
	s.saveInstance(in)
	if s.former.instances = nil; isAside && aside.Recovery.Place == 0 { // A copy that is discarded is not set aside.
		s.dropSetAsideCopy(aside)
	}
	return []string{string(o.ID)}, nil
}

// withCopies finds the instance of a command about its copies.
func (s instanceState) withCopies(id InstanceID) (*Instance, *Error) {
	in, ok := s.t.instances.Get(id)
	if !ok || in.Wanted == WantDeleted {
		return nil, missingInstance(id)
	}
	return in, nil
}

func missingCopy(id InstanceID, number uint64) *Error {
	return Errorf(NotFound, "Instance %s has no copy %d.", id, number)
}

func (t *tables) describeCopy(c KeptCopy) string {
	n, _ := t.nodes.Get(c.Node)
	return fmt.Sprintf("copy %d on %s, which was last consistent at %s", c.Number, t.hostInText(n.ID), c.Time.Std().UTC().Format(time.RFC3339))
}

// primaryFailed reports whether the disks on the instance's own node are damaged or out of reach.
func (t *tables) primaryFailed(in *Instance) bool {
	_, poolFailed := t.failedPool(in)
	return in.Copies.Damage != nil || t.isDead(in.Node) || poolFailed
}

// keepCopy records a copy of the disks that the instance had before the present command.
func (s instanceState) keepCopy(in *Instance, c KeptCopy) {
	stored, ok := s.t.instances.Get(in.ID)
	if !ok || !s.node().hasNode(c.Node) || !s.t.allKnow(commandSet16) {
		return
	}
	if i := slices.IndexFunc(stored.Images, isBootDisk); i >= 0 {
		c.Base = []BootImage{stored.Images[i]}
	}
	in.Copies.Count++
	c.Number, c.Note, c.Timelines = in.Copies.Count, clip(c.Note, maxText), s.formerTimelines(in.ID, c)
	in.Copies.Kept = append(slices.Clip(in.Copies.Kept), c)
}

// keepReplica records the state of a replica that stops being current.
func (s instanceState) keepReplica(in *Instance, r *Replica, why string) {
	at := s.t.meta.Time
	if r.Doubt {
		at = r.Since
	}
	s.keepCopy(in, KeptCopy{Node: r.Node, Time: at, Epoch: r.Epoch, DiskGiB: r.DiskGiB, Volumes: r.Volumes, Note: why})
}

// keepPrimary records the disks that an instance is about to leave in a failover or a recovery.
func (s instanceState) keepPrimary(in *Instance) {
	c := KeptCopy{Node: in.Node, Time: s.t.meta.Time, Epoch: in.DiskEpoch(), DiskGiB: in.Resources().DiskGiB,
		Note: "the server was started from another copy"}
	if d := in.Copies.Damage; d != nil {
		c.Damaged, c.Pinned, c.Note = true, d.Changed, d.Note
	}
	for v := range s.t.local(in.ID) {
		if v.File.Node == in.Node && v.File.SizeGiB > 0 {
			c.Volumes = append(c.Volumes, v.copyAt(v.File.Place))
		}
	}
	s.keepCopy(in, c)
	in.Copies.Damage = nil
}

// keepSource records the disks that an instance has left in a swap, whose replica is gone.
func (s instanceState) keepSource(in *Instance, op *Operation) {
	m := op.Move
	if !m.Swap {
		return
	}
	c := KeptCopy{Node: m.From, Time: op.Began, Epoch: m.WasDisk, DiskGiB: in.Spec.resourcesAs(&m.Was).DiskGiB,
		Note: "the server has moved to its replica's node"}
	c.Volumes = s.t.volumesLeftOn(in, m.From)
	s.keepCopy(in, c)
}

func (i *Instance) dropCopies(which func(KeptCopy) bool) {
	if !slices.ContainsFunc(i.Copies.Kept, which) {
		return
	}
	if i.Copies.Kept = slices.DeleteFunc(slices.Clone(i.Copies.Kept), which); len(i.Copies.Kept) == 0 {
		i.Copies.Kept = nil
	}
}

func unpinned(c KeptCopy) bool { return !c.Pinned }

// pinCopies keeps every copy, a current replica too, of an instance that continues from other disks.
func (s instanceState) pinCopies(in *Instance, why string) {
	if !s.t.allKnow(commandSet16) {
		return
	}
	if in.Replica != nil && in.Replica.State != ReplicaStale {
		s.setReplica(in, ReplicaStale, why)
	}
	s.settleThird(in)
	in.Copies.Kept = slices.Clone(in.Copies.Kept)
	for i, c := range in.Copies.Kept {
		if !c.Pinned {
			in.Copies.Kept[i].Pinned = true
			s.event().announceInstance(in, "server.copy_kept", false,
				fmt.Sprintf("Because %s, %s, is kept until it is discarded.", why, s.t.describeCopy(c)))
		}
	}
}

// settleCopies adjusts the copies of an instance that is about to be stored.
func (s instanceState) settleCopies(in *Instance) {
	switch d := in.Copies.Damage; {
	case d == nil && len(in.Copies.Kept) == 0:
	case in.Wanted == WantDeleted:
		in.Copies.Kept, in.Copies.Damage = nil, nil
	case d != nil && d.Epoch != in.Epoch: // A rebuild, for one, leaves a damaged volume as it is.
		in.Copies.Damage = nil
		s.pinCopies(in, "the server had a damaged disk")
	case d != nil:
		if in.Replica != nil && in.Replica.State == ReplicaBuilding {
			s.setReplica(in, ReplicaStale, "a disk of the server is damaged")
		}
	case in.Replica == nil && (in.Mode.away() || !s.t.isDead(in.Node) && (!s.t.asksReplica(in) || s.t.barred(in))):
		in.dropCopies(unpinned) // No replica will replace them.
	}
}

// reserveCopies adds the space of an instance's pinned copies to their nodes, or with -1 frees it.
// It does the same for the part of its replica that is in named pools, which claims leaves out.
func (s instanceState) reserveCopies(in *Instance, sign int64) {
	if in == nil {
		return
	}
	for _, c := range in.Copies.Kept {
		if c.Pinned {
			s.volume().reserve(c.Node, c.replica().Space(), sign)
		}
	}
	for r := range in.replicas() {
		if pools := r.Space().Pools; pools != "" && (r != in.Replica || !in.Swaps()) {
			s.volume().reserve(r.Node, Space{Pools: pools}, sign)
		}
	}
}

// CheckEvacuation refuses an evacuation that would start an instance with empty disks although a
// copy of its disks survives.
func (v *View) CheckEvacuation(in *Instance) *Error { return tablesOf(v).checkEvacuation(in) }

func (t *tables) checkEvacuation(in *Instance) *Error {
	kept := in.Copies.Kept
	if t.allKnow(commandSet19) { // Those that an earlier evacuation has left have none of the present data.
		kept = slices.DeleteFunc(slices.Clone(kept), func(c KeptCopy) bool { return t.copyStanding(in, &c).descent == abandoned })
	}
	if len(kept) == 0 || in.CurrentReplica() != nil || in.betweenNodes() || t.tied(in) == "" || t.hasAllVolumes(in) {
		return nil
	}
	return Errorf(Conflict, "Instance %s would lose its data in an evacuation, but it has %s. Run `kilonova server recover %s` "+
		"to start the server from that copy, or to discard it.", in.ID, t.describeCopy(kept[len(kept)-1]), in.ID).
		Plainly("The server %s would lose its data in an evacuation, but it has %s. Recover it from that copy, or discard the copy.",
			in.ID, t.describeCopy(kept[len(kept)-1])).WithRemedy(RemedyRecoverServer, string(in.ID))
}

// hasOwnData reports whether the instance has disks of its own, rather than volumes, whose data somebody wants.
func (i *Instance) hasOwnData() bool {
	return (!i.Spec.Boot.Volume || i.Spec.HasOwnEphemeral()) && i.Node != "" && !i.NeverBuilt() && !i.Spec.Disposable()
}

// keepsFormerDisks reports whether an evacuation that recreates the instance's disks pins those on its node.
func (t *tables) keepsFormerDisks(in *Instance) bool {
	return in.hasOwnData() && !in.RunsFromBackup() && t.allKnow(commandSet19)
}

// CheckEvacuationKeepsDisks refuses an evacuation that may recreate the disks of an instance which is not
// disposable. to is the requested destination, or "".
func (v *View) CheckEvacuationKeepsDisks(in *Instance, to NodeID) error {
	r := in.CurrentReplica()
	switch {
	case !in.hasOwnData() || in.mayReturnToSource() && in.Op.Step == StepFinishing:
		return nil
	case r == nil || in.Spec.HasOwnEphemeral() && !r.Whole:
		return Errorf(Conflict, "An evacuation would recreate the local disks of server %s without their data. If its host will not "+
			"return, run `kilonova node replace %s`, which restores it from a backup, or evacuate it with `--erase-disks`.",
			in.Spec.Name, tablesOf(v).hostInText(in.Node)).
			Plainly("An evacuation would recreate the local disks of server %s without their data. If its host will not return, "+
				"replace the host, which restores the server from a backup. Otherwise agree to erase the disks.", in.Spec.Name).
			WithRemedy(RemedyReplaceNode, string(in.Node))
	case to != "" && to != r.Node:
		return Errorf(Conflict, "An evacuation to that host would recreate the local disks of server %s without their data. Its "+
			"replica is on %s. Choose that host", in.Spec.Name, tablesOf(v).hostInText(r.Node)).
			WithHint(", or evacuate it with `--erase-disks`.")
	}
	return nil
}

// checkReleasable refuses to take a volume from an instance while its good data may be only in a copy
// that belongs to the instance.
func (t *tables) checkReleasable(in *Instance, v *Volume) *Error {
	_, atRisk := in.CurrentReplica().Copy(v.ID)
	if atRisk { // keepCopied saves it, unless it is in doubt which file is right.
		atRisk = in.Copies.Damage != nil && in.Copies.Damage.Changed || t.disputed(in)
	} else {
		atRisk = slices.ContainsFunc(in.Copies.Kept, func(c KeptCopy) bool { _, has := c.Volume(v.ID); return has })
	}
	if !atRisk || !t.disputed(in) && (!t.primaryFailed(in) || in.Mode.away()) {
		return nil
	}
	return Errorf(Conflict, "The last good data of volume %s may be in a copy of the disks of instance %s. An administrator "+
		"has to recover the server or discard that copy first", v.ID, in.ID).
		WithHint(", with `kilonova server recover`.").WithRemedy(RemedyRecoverServer, string(in.ID))
}

// recoverFirst refuses a request until the instance is recovered. why is a sentence.
func recoverFirst(in *Instance, why string) *Error {
	return Errorf(Conflict, "%s Run `kilonova server recover %s` first.", why, in.ID).
		Plainly("%s Recover the server first.", why).WithRemedy(RemedyRecoverServer, string(in.ID))
}

// checkNoNeededCopies refuses to remove a node that has a copy which no replica will replace.
func (t *tables) checkNoNeededCopies(n *Node) *Error {
	for in := range values(&t.instances) {
		if r := in.ReplicaOn(n.ID); r != nil && r.State != ReplicaStale && t.disputed(in) {
			return recoverFirst(in, fmt.Sprintf("The copies of the disks of instance %s differ.", in.ID))
		}
		for _, c := range in.Copies.Kept {
			if c.Node == n.ID && (c.Pinned || t.primaryFailed(in)) {
				return recoverFirst(in, fmt.Sprintf("Instance %s would lose %s.", in.ID, t.describeCopy(c)))
			}
		}
		for c := range t.setAsideCopiesOf(string(in.ID)) {
			if c.Copy.Node == n.ID && (in.Copies.Damage != nil || in.givenUp()) {
				return recoverFirst(in, fmt.Sprintf("Instance %s would lose %s.", in.ID, t.describeCopy(c.Copy)))
			}
		}
	}
	return nil
}

// withdrawKeptCopies forgets the copies on a node that is removed.
func (s instanceState) withdrawKeptCopies(node NodeID) {
	there := func(c KeptCopy) bool { return c.Node == node }
	for _, old := range collect(values(&s.t.instances)) {
		if slices.ContainsFunc(old.Copies.Kept, there) {
			in := old.Clone()
			in.dropCopies(there)
			s.saveInstance(in)
		}
	}
}
