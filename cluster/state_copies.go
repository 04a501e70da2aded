package cluster

import (
	"cmp"
	"slices"
)

// This file is the one judge of the copies of a disk. Whatever starts, copies, saves or lists a disk
// asks it, and never reads the marks in the records. A test in internal/tidy enforces that.

// Disk is a *Volume, or an *Instance with all disks that its guest uses.
type Disk interface {
	timeline() (id string, recorded Timeline)
}

func (i *Instance) timeline() (string, Timeline) { return string(i.ID), i.Timeline }
func (v *Volume) timeline() (string, Timeline)   { return string(v.ID), v.Timeline }

// CopyRole says what a copy of a disk is for.
type CopyRole string

// The roles of copies.
const (
	CopyInUse    CopyRole = "primary"
	CopyReplica  CopyRole = "replica" // of a server, or the second copy of a volume
	CopyThird    CopyRole = "third"
	CopyKept     CopyRole = "kept"
	CopySetAside CopyRole = "set-aside"
)

// CopyCondition says whether a copy of a disk has the right data.
type CopyCondition string

// The conditions of copies.
const (
	CopyGood        CopyCondition = "good"        // it has every acknowledged write
	CopyIncomplete  CopyCondition = "incomplete"  // it is still being written, or has no consistent state
	CopyUnreachable CopyCondition = "unreachable" // its node is declared dead, or cannot use its pool
	CopyDisputed    CopyCondition = "disputed"    // it differs from another, and nothing says which is right
	CopyChanged     CopyCondition = "changed"     // something else than its guest has written to it
	CopyDamaged     CopyCondition = "damaged"     // it cannot be read, or a scrub has outvoted it
	CopyOutdated    CopyCondition = "outdated"    // it is consistent, and lacks the writes since Until
	CopyLost        CopyCondition = "lost"        // its file is gone, or lacks an unknown part of the writes
)

// DiskCopy is one copy of a Disk, with its condition.
type DiskCopy struct {
	Role      CopyRole
	Node      NodeID
	Condition CopyCondition
	Note      string   // why it is not good, or why it was kept
	Until     Time     // it has every write from before this; 0 if it has all, or if that is not known
	Volume    VolumeID // in a server's copy: the volume that has the condition, if only that has
	Abandoned bool     // it has writes that the disk has gone back on

	Kept     *KeptCopy     // of a copy that is kept or set aside
	SetAside *SetAsideCopy // of the latter
}

// Wrong reports whether the copy is known to lack the disk's present data.
func (c DiskCopy) Wrong() bool {
	return c.Condition == CopyChanged || c.Condition == CopyDamaged || c.Condition == CopyOutdated || c.Condition == CopyLost
}

// Suspect reports whether the copy is Wrong or disputed, so that nothing may be saved from it.
func (c DiskCopy) Suspect() bool { return c.Wrong() || c.Condition == CopyDisputed }

// Copies lists the copies of a disk: the one in use, its replicas, and then the former ones, newest first.
func (v *View) Copies(d Disk) []DiskCopy { return tablesOf(v).copiesOf(d) }

// Primary returns the first of Copies.
func (v *View) Primary(d Disk) DiskCopy { return tablesOf(v).primary(d) }

func (t *tables) primary(d Disk) DiskCopy {
	if v, ok := d.(*Volume); ok {
		return t.judgeVolume(v)
	}
	in := d.(*Instance)
	c := t.judgeOwnDisks(in)
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if file := t.judgeFile(v); file.Wrong() && !c.Wrong() && !t.isOverlaid(v) {
			c.Condition, c.Until, c.Volume = file.Condition, file.Until, v.ID
			c.Note = "volume " + cmp.Or(v.Name, string(v.ID)) + " is " + string(file.Condition)
		}
	}
	return c
}

func (t *tables) copiesOf(d Disk) []DiskCopy {
	id, _ := d.timeline()
	all := []DiskCopy{t.primary(d)}
	in, isServer := d.(*Instance)
	if isServer {
		for r := range in.replicas() {
			all = append(all, t.judgeReplica(in, r))
		}
		for _, c := range slices.Backward(in.Copies.Kept) {
			all = append(all, t.judgeKept(d, &c))
		}
	} else if v := d.(*Volume); v.File.Copy.Node != "" {
		all = append(all, t.judgeSecondCopy(v))
	}
	for _, aside := range slices.Backward(collect(t.setAsideCopiesOf(id))) {
		if isServer {
			if _, chosen := in.KeptCopy(aside.Copy.Number); chosen {
				continue
			}
		}
		c := t.judgeKept(d, &aside.Copy)
		c.Role, c.SetAside = CopySetAside, aside
		all = append(all, c)
	}
	return all
}

// judgeReports judges the copy on an instance's node by the damage that was reported of it. It is for
// the operations that a dispute or an unreachable node does not stop.
func (i *Instance) judgeReports() DiskCopy {
	c := DiskCopy{Role: CopyInUse, Node: i.Node, Condition: CopyGood}
	if d := i.Copies.Damage; d != nil {
		if c.Condition, c.Note, c.Until = CopyDamaged, d.Note, d.Since; d.Changed {
			c.Condition = CopyChanged
		}
	}
	return c
}

// judgeOwnDisks judges the copy on an instance's node by what the instance's own record says.
func (t *tables) judgeOwnDisks(in *Instance) DiskCopy {
	c := in.judgeReports()
	switch {
	case c.Wrong():
	case in.CopiesDiffer():
		if c.Condition, c.Note = CopyDisputed, "a scrub found that "+in.DisputeNote(); t.disputeVerdict(in, in.Node, in.DiskEpoch()) == CopyDamaged {
			c.Condition = CopyDamaged
		}
	default:
		if pool, failed := t.failedPool(in); failed {
			c.Condition, c.Note = CopyUnreachable, cannotUse(pool)
		} else if in.Node != "" && t.isDead(in.Node) {
			c.Condition = CopyUnreachable
		}
	}
	return c
}

func cannotUse(pool VolumeBackend) string { return "the node cannot use the pool " + pool.Name() }

// disputeVerdict judges one set of files of an instance whose copies differ. Only the files that the
// scrub has compared can be right or wrong. Later ones repeat one side, and nothing says which. The
// third copy repeats the replica, so the two have one vote and cannot outvote the primary.
func (t *tables) disputeVerdict(in *Instance, node NodeID, epoch uint64) CopyCondition {
	sides, findings := cmp.Or(in.Copies.Dispute, in.dispute()).Sides, slices.Clone(in.Scrub().Last.Findings)
	for i, f := range findings {
		if f.Kind == FindingOutvoted && f.Node == sides[0].Node && t.allKnow(commandSet19) {
			findings[i] = ScrubFinding{Kind: FindingUndecided}
		}
	}
	found := func(node NodeID) bool {
		return slices.ContainsFunc(findings, func(f ScrubFinding) bool { return f.Node == node })
	}
	switch compared := slices.Contains(sides, ScrubCopy{Node: node, Epoch: epoch}); {
	case compared && found(node):
		return CopyDamaged
	case compared && found(sides[0].Node) && !found(""):
		return CopyGood
	}
	return CopyDisputed
}

func (t *tables) judgeReplica(in *Instance, r *Replica) DiskCopy {
	c := DiskCopy{Role: CopyReplica, Node: r.Node, Condition: CopyGood}
	if r == in.Third {
		c.Role = CopyThird
	}
	failed := slices.IndexFunc(r.Volumes, func(one ReplicaVolume) bool { return t.poolFailed(r.Node, one.Backend()) })
	switch {
	case r != in.CurrentReplica() && r != in.CurrentThird():
		c.Condition, c.Note = CopyIncomplete, "it is not in sync, and no consistent state of it is kept"
	case r.Doubt:
		c.Condition, c.Until, c.Note = CopyOutdated, r.Since, "it may lack writes, because quorum was recovered without the server's host"
	case in.CopiesDiffer() && t.disputeVerdict(in, r.Node, r.Epoch) != CopyGood:
		c.Condition = t.disputeVerdict(in, r.Node, r.Epoch)
	case failed >= 0:
		c.Condition, c.Note = CopyUnreachable, cannotUse(r.Volumes[failed].Backend())
	case t.isDead(r.Node):
		c.Condition = CopyUnreachable
	}
	return c
}

func (t *tables) judgeKept(d Disk, kept *KeptCopy) DiskCopy {
	c := DiskCopy{Role: CopyKept, Node: kept.Node, Condition: CopyOutdated, Note: kept.Note, Until: kept.Time, Kept: kept}
	if kept.Damaged {
		c.Condition = CopyDamaged
	}
	if in, ok := d.(*Instance); ok {
		c.Abandoned = t.copyStanding(in, kept).descent == abandoned
	} else {
		c.Abandoned = t.standingOf(d, t.keptData(d, kept), true, 0).descent == abandoned
	}
	return c
}

// judgeFile judges the file of a volume by what the volume's own record says.
func (t *tables) judgeFile(v *Volume) DiskCopy {
	c := DiskCopy{Role: CopyInUse, Node: v.File.Node, Condition: CopyGood}
	switch {
	case v.Lost(), v.hasFormerRemovalMark():
		c.Condition, c.Note = CopyLost, v.Fault
	case v.File.Old != 0:
		c.Condition, c.Note, c.Until = CopyOutdated, v.Fault, v.File.Old
	case v.File.SizeGiB == 0:
		c.Condition, c.Note = CopyIncomplete, v.Fault
	default:
		c.Condition, c.Note = t.reach(v, v.File.Node)
	}
	return c
}

// isLost reports whether judgeFile calls a volume's file lost. Before command set 18, Apply did not count
// a file that had gone with its node.
func (t *tables) isLost(v *Volume) bool {
	return t.judgeFile(v).Condition == CopyLost && (v.Lost() || t.allKnow(commandSet18))
}

// wrongSince returns when a volume's file began to lack writes, or 0 if it has them all.
func (v *Volume) wrongSince() Time { return cmp.Or(v.File.Old, v.File.LostAt) }

// hasNoData reports whether the volume's file could not be made, or is gone with its node.
func (v *Volume) hasNoData() bool { return v.File.SizeGiB == 0 && v.Status == VolumeError }

func (t *tables) reach(v *Volume, node NodeID) (CopyCondition, string) {
	if n, ok := t.nodes.Get(node); ok && !n.ReachesBackend(v.Backend()) {
		return CopyUnreachable, cannotUse(v.Backend())
	}
	if !v.Backend().ClusterWide() && t.isDead(node) {
		return CopyUnreachable, ""
	}
	return CopyGood, ""
}

// judgeVolume also counts what is known of the local disks of the volume's server as a whole.
func (t *tables) judgeVolume(v *Volume) DiskCopy {
	c := t.judgeFile(v)
	for _, a := range v.Attachments {
		in, ok := t.instances.Get(a.Instance)
		if !ok || c.Wrong() || !v.localTo(in.Node) {
			continue
		}
		if own := t.judgeOwnDisks(in); own.Suspect() {
			c.Condition, c.Note, c.Until = own.Condition, own.Note, own.Until
		}
	}
	return c
}

func (t *tables) judgeSecondCopy(v *Volume) DiskCopy {
	second := v.File.Copy
	c := DiskCopy{Role: CopyReplica, Node: second.Node, Until: cmp.Or(second.Old, v.File.Old)}
	if c.Condition, c.Note = t.reach(v, second.Node); c.Until != 0 {
		c.Condition = CopyOutdated
	}
	return c
}

// goodReplica returns a replica of an instance that is known to have the right data, or nil.
func (t *tables) goodReplica(in *Instance) *Replica {
	for r := range in.replicas() {
		if t.judgeReplica(in, r).Condition == CopyGood {
			return r
		}
	}
	return nil
}

// lostVolumeOf returns a local volume of an instance that is lost, or nil. No replica may be made of it.
func (t *tables) lostVolumeOf(in *Instance) *Volume {
	for v := range t.local(in.ID) {
		if v.File.LostAt != 0 {
			return v
		}
	}
	return nil
}

// refusal says what is wrong with the copy in use, and what helps. It names no node, as members read it.
func (t *tables) refusal(d Disk, c DiskCopy) *Error {
	const helps = "%s is %s. An administrator can list the copies and choose one"
	ofServer := func(what, server string) *Error {
		return Errorf(Conflict, helps, what, c.Condition).
			WithHint(" with `kilonova server recover %s`", server).WithRemedy(RemedyRecoverServer, server)
	}
	id, _ := d.timeline()
	v, isVolume := d.(*Volume)
	switch {
	case c.Volume != "":
		id = string(c.Volume)
	case !isVolume:
		return ofServer("a disk of server "+id, id)
	case !t.judgeFile(v).Wrong():
		return ofServer("a disk of the server of volume "+id, string(v.Attachments[0].Instance))
	}
	// Only the command line can recover a volume, so the command is no mere hint.
	return Errorf(Conflict, helps+" with `kilonova volume recover %s`", "volume "+id, c.Condition, id).
		WithRemedy(RemedyRecoverVolume, id)
}

// suspicion returns why nothing may be saved or copied from a disk, or "". For an instance it
// concerns only the own disks.
func (t *tables) suspicion(d Disk) string {
	if err := t.refuseSuspect(d, "%s"); err != nil {
		return err.Message
	}
	return ""
}

// refuseSuspect returns the suspicion as a refusal, within a sentence that has %s for it, or nil.
func (t *tables) refuseSuspect(d Disk, sentence string) *Error {
	var c DiskCopy
	switch d := d.(type) {
	case *Instance:
		c = t.judgeOwnDisks(d)
	case *Volume:
		c = t.judgeVolume(d)
	}
	if !c.Suspect() || !t.allKnow(commandSet18) {
		return nil
	}
	return t.refusal(d, c).within(sentence)
}

// checkCopyable refuses to save or copy a disk that is suspect.
func (t *tables) checkCopyable(d Disk) *Error {
	return t.refuseSuspect(d, "The data cannot be copied: %s.")
}

// checkKeepsMark refuses an operation that gives an instance a new epoch, which ends the mark of its
// damage, if it would carry over data that has no other mark. A rebuild only carries over volumes.
func (t *tables) checkKeepsMark(in *Instance, rebuild bool) *Error {
	if in.Copies.Damage == nil {
		return nil
	}
	if !rebuild {
		return t.checkCopyable(in)
	}
	for v := range t.local(in.ID) {
		if in.Copies.Damage.Changed && !t.judgeFile(v).Wrong() && t.allKnow(commandSet18) {
			return Errorf(Conflict, "The server cannot be rebuilt: %s.", t.suspicion(in)).
				Plainly("The server cannot be rebuilt, because its disks were changed. An administrator can list the copies and choose one.").
				WithRemedy(RemedyRecoverServer, string(in.ID))
		}
	}
	return nil
}

// LeftOut reports whether a guest runs without one of its volumes, because that has no data that the
// guest may use. A guest that already has a lost file keeps it, and cannot start again.
func (v *View) LeftOut(vol *Volume, a *Attachment) bool { return !a.Boot && vol.unfitFor(a) }

func (v *Volume) unfitFor(a *Attachment) bool {
	return v.File.Old != 0 || v.hasNoData() || v.File.LostAt != 0 && a.State == Attaching
}

// CheckStart refuses to start a guest on a disk that is known to be wrong.
func (v *View) CheckStart(in *Instance) *Error { return tablesOf(v).checkStart(in) }

func (t *tables) checkStart(in *Instance) *Error {
	if !t.allKnow(commandSet18) {
		return nil
	}
	c := t.judgeOwnDisks(in)
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		a, _ := v.AttachmentTo(in.ID)
		used := a.State != Detaching && (a.Boot || !v.unfitFor(a)) && !t.isOverlaid(v)
		if file := t.judgeFile(v); used && file.Wrong() && !c.Wrong() {
			c.Condition, c.Volume = file.Condition, v.ID
		}
	}
	if c.Wrong() {
		return t.refusal(in, c).within("The server cannot start: %s.")
	}
	return nil
}
