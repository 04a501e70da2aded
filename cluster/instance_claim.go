package cluster

import "slices"

// A node that was given a new or shelved instance claims it in the log before it starts the guest.
// The claim and WithdrawInstances are ordered by the log, so exactly one of them wins: an instance
// that is withdrawn has never run on that node and never will. No lease or timeout is involved.

// MaxWithdrawals is the most instances that one WithdrawInstances may name.
const MaxWithdrawals = 256

// WithdrawInstances takes instances away from a node that has not claimed them, so that the leader
// places them again. It skips those that are no longer Withdrawable, and returns the IDs of the
// others.
type WithdrawInstances struct {
	Node      NodeID       `json:"node"`
	Instances []InstanceID `json:"instances"`
}

// Kind implements Op.
func (*WithdrawInstances) Kind() Kind { return 285 }

// Unclaimed reports whether the instance's node must claim it before it starts the guest.
func (i *Instance) Unclaimed() bool { return i.Mode.Unclaimed != 0 && i.Mode.Unclaimed == i.Epoch }

// Withdrawable reports whether an instance can be taken from its node without that node's help:
// the node has not claimed it, and holds no data of its volumes.
func (v *View) Withdrawable(in *Instance) bool { return tablesOf(v).withdrawable(in) }

func (t *tables) withdrawable(in *Instance) bool {
	waiting := in.Node != "" && in.wantsBuild() && in.Op == nil && in.Status.Task == TaskSpawning
	if !waiting || !in.Unclaimed() || in.Mode.Error {
		return false
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if v.localTo(in.Node) && !t.canStartOver(v) {
			return false
		}
	}
	return true
}

// localTo reports whether the volume's file is on the node's own disk, or is to be created there.
func (v *Volume) localTo(node NodeID) bool { return !v.Backend().ClusterWide() && v.File.Node == node }

// canStartOver reports whether a local volume has no file yet, and any node could create it.
func (t *tables) canStartOver(v *Volume) bool {
	f := &v.File
	unwritten := f.SizeGiB == 0 && f.Edition == 0 && !f.Remove && f.Next.Node == "" && f.Copy == VolumeCopy{}
	return unwritten && !v.Source.Copies() && len(v.Attachments) == 1 && !t.isCopied(v.ID, "")
}

// requireClaim marks an instance that was just given a node. An instance that was requested on a
// particular host has nowhere else to go, so it needs no claim.
func (s instanceState) requireClaim(in *Instance) {
	pinned := in.Mode.Host != "" || in.Status.VM == VMBuilding && in.Spec.Scheduling.Host != ""
	if !pinned && s.t.allKnow(commandSet11) {
		in.Mode.Unclaimed = in.Epoch
	}
}

// claim records that the instance's node may start its guest, and reports whether that is news.
func (s instanceState) claim(old *Instance, epoch uint64) bool {
	if !old.Unclaimed() || old.Epoch != epoch {
		return false
	}
	in := old.Clone()
	in.Mode.Unclaimed = 0
	s.saveInstance(in)
	return true
}

// assumeClaimed treats every instance as claimed. After a quorum recovery the log may lack its last
// entries, and a claim may have been among them.
func (s instanceState) assumeClaimed() {
	for _, in := range collect(values(&s.t.instances)) {
		s.claim(in, in.Epoch)
	}
}

func (s instanceState) withdrawInstances(o *WithdrawInstances) ([]string, *Error) {
	if err := checkAmount("The number of instances", int64(len(o.Instances)), 1, MaxWithdrawals); err != nil {
		return nil, err
	}
	var ids []string
	for _, id := range o.Instances {
		if in, ok := s.t.instances.Get(id); ok && in.Node == o.Node && s.t.withdrawable(in) {
			s.withdrawUnclaimed(in.Clone())
			ids = append(ids, string(id))
		}
	}
	return ids, nil
}

// withdrawUnclaimed makes an instance wait for a node again. The former node may have built disks
// and begun volume files, which it removes when it is back. Nothing waits for that.
func (s instanceState) withdrawUnclaimed(in *Instance) {
	local := slices.DeleteFunc(s.volume().volumesOf(in.ID), func(v *Volume) bool { return !v.localTo(in.Node) })
	for _, old := range local {
		v := old.Clone()
		s.volume().leaveFile(v, v.File.At())
		s.volume().unplaceFile(v)
		v.Generation++
		s.volume().saveVolume(v)
	}
	s.giveBack(in)
	in.Node, in.Placement, in.Mode.Unclaimed = "", nil, 0
	in.Generation++
	in.Status = Status{VM: in.Status.VM, Task: TaskScheduling}
	if in.Mode.away() {
		in.Status.Task, in.Status.Power = TaskUnshelving, PowerShutdown
	}
	s.beginEvent(in, eventSchedule) // The user's action has not failed: it continues on another node.
	s.saveInstance(in)
}
