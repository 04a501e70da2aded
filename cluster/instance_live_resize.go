package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// TaskResizeLive is the task of an instance whose running guest is being grown.
const TaskResizeLive TaskState = "resize_live"

// BeginLiveResize gives a running instance a larger flavor. The instance has the flavor, and is
// charged for it, from this command on. Its node grows the guest, and then reports the generation
// as usual or proposes DeclineLiveResize.
type BeginLiveResize struct {
	ID     InstanceID `json:"id"`
	By     By         `json:"by"`
	Flavor Flavor     `json:"flavor"`
}

// DeclineLiveResize ends a live resize that failed. The instance gets the size that its guest really
// has. The command is ignored unless that generation of the instance is being grown on the node.
type DeclineLiveResize struct {
	Node       NodeID     `json:"node"`
	ID         InstanceID `json:"id"`
	Generation uint64     `json:"generation"`
	Has        GuestSize  `json:"has"`
	Reason     string     `json:"reason"`
}

// Kind implements Op.
func (*BeginLiveResize) Kind() Kind   { return 79 }
func (*DeclineLiveResize) Kind() Kind { return 78 }

var liveResizeTransition = transition{
	action: "live-resize", words: "liveResize", event: "compute_live_resize_instance", task: TaskResizeLive,
	from: []VMState{VMActive}, during: []TaskState{TaskNone},
}

// GrowsRootDisk reports whether a live resize is growing the instance's local root disk.
func (i *Instance) GrowsRootDisk() bool {
	was := i.Mode.GrowsFrom
	return was != nil && !i.Spec.Boot.Volume && i.Spec.Flavor.DiskGiB > was.DiskGiB
}

// FormerLocalDisks returns the ephemeral disks and the swap space from before a resize that has yet
// to change them, and otherwise the present ones.
func (i *Instance) FormerLocalDisks() LocalDisks {
	return i.Spec.LocalDisks(cmp.Or(i.Mode.GrowsFrom, &i.Spec.Flavor))
}

// ChangesOwnDisks reports whether a resize has yet to extend, add or replace a disk that is no volume.
func (i *Instance) ChangesOwnDisks() bool {
	if i.Mode.GrowsFrom == nil {
		return false
	}
	was, now := i.FormerLocalDisks(), i.Spec.LocalDisks(&i.Spec.Flavor)
	return i.GrowsRootDisk() || was.SwapMiB != now.SwapMiB || !slices.Equal(was.EphemeralGiB, now.EphemeralGiB)
}

func (s instanceState) beginLiveResize(o *BeginLiveResize) ([]string, *Error) {
	old, err := s.permitted(o.ID, &liveResizeTransition)
	if err != nil {
		return nil, err
	}
	if old.Op != nil || old.Mode.GrowsFrom != nil {
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	}
	if err := firstOf(checkFlavor(&o.Flavor), old.Spec.checkGrowth(&o.Flavor), old.Spec.checkHotAdd(&o.Flavor)); err != nil {
		return nil, err
	}
	more := old.Spec.sizeAs(&o.Flavor).Sub(old.Spec.Size())
	if err := firstOf(s.quota().checkComputeQuota(old.Project, 0, more), s.quota().checkUserQuota(old.Project, old.User, 0, more),
		s.checkRootExtension(old, &o.Flavor, old.Node)); err != nil {
		return nil, err
	}
	if s.fits(old.Node, more) != nil { // That error names the node, which members may not know.
		return nil, Errorf(Conflict, "The server's host has no capacity for %d more vCPUs, %d MiB of memory and %d GiB of disk. "+
			"Migrate the server, or resize it with a restart.", more.VCPUs, more.MemoryMiB, more.DiskGiB)
	}
	in := old.Clone()
	in.Mode.GrowsFrom, in.Spec.Flavor = old.Spec.Flavor.Clone(), o.Flavor
	in.Spec.Flavor.GrownFrom = old.Spec.Flavor.OriginalSize()
	in.Generation++
	in.Status.Task, in.Status.Note = TaskResizeLive, ""
	s.began(in, &liveResizeTransition, o.By)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// checkGrowth refuses a flavor that differs from the spec's in more than a larger size.
func (s *Spec) checkGrowth(f *Flavor) *Error {
	const restart = "Resize the server with a restart instead."
	switch now := &s.Flavor; {
	case f.ID == now.ID:
		return Errorf(Invalid, "When resizing, instances must change flavor!")
	case f.VCPUs < now.VCPUs || f.MemoryMiB < now.MemoryMiB:
		return Errorf(Invalid, "A live resize cannot remove vCPUs or memory. %s", restart)
	case !s.Boot.Volume && (f.DiskGiB < now.DiskGiB || s.rootGiB(f) < s.rootGiB(now)):
		return Errorf(Invalid, "The root disk cannot shrink from %d GiB to %d GiB.", s.rootGiB(now), f.DiskGiB)
	case f.Ephemeral != now.Ephemeral || f.SwapMiB != now.SwapMiB || !maps.Equal(f.ExtraSpecs, now.ExtraSpecs):
		return Errorf(Invalid, "A live resize cannot change the extra specs, the ephemeral disk or swap. %s", restart)
	}
	return nil
}

// checkHotAdd refuses a flavor whose vCPUs or memory the guest's hardware cannot take.
func (s *Spec) checkHotAdd(f *Flavor) *Error {
	const restart = "Resize it with a restart instead."
	now, limit := &s.Flavor, s.Hardware().HotAdd
	vcpus, memory := f.VCPUs > now.VCPUs, f.MemoryMiB > now.MemoryMiB
	switch {
	case !vcpus && !memory:
		return nil
	case s.HardwareNeeds() != nil:
		return Errorf(Invalid, "The server has NUMA cells or devices of its host, and cannot get vCPUs or memory while it runs. %s", restart)
	case s.Boot.Hardware < HardwareV1:
		return Errorf(Invalid, "The server was created by an earlier release, and cannot get vCPUs or memory while it runs. %s", restart)
	case limit == GuestSize{} && now.VCPUs < hotAddMostVCPUs && now.MemoryMiB < hotAddMostMemoryMiB:
		return Errorf(Invalid, "The server cannot get vCPUs or memory while it runs: that needs %s=true, which is the default from %d MiB "+
			"of memory. %s", KeyHotAdd, hotAddMemoryMiB, restart)
	case vcpus && s.hasTopology():
		return Errorf(Invalid, "The server has a CPU topology, and cannot get vCPUs while it runs. %s", restart)
	case vcpus && f.VCPUs > limit.VCPUs:
		return Errorf(Invalid, "The server can grow to at most %d vCPUs while it runs. %s", max(limit.VCPUs, now.VCPUs), restart)
	case memory && f.MemoryMiB > limit.MemoryMiB:
		return Errorf(Invalid, "The server can grow to at most %d MiB of memory while it runs. %s", max(limit.MemoryMiB, now.MemoryMiB), restart)
	case (f.MemoryMiB-now.MemoryMiB)%hotAddStepMiB != 0:
		return Errorf(Invalid, "A live resize adds memory in multiples of %d MiB, not %d MiB.", hotAddStepMiB, f.MemoryMiB-now.MemoryMiB)
	}
	return nil
}

func (s instanceState) declineLiveResize(o *DeclineLiveResize) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node != o.Node || old.Generation != o.Generation || old.Mode.GrowsFrom == nil {
		return nil, nil
	}
	in := old.Clone()
	why := s.failLiveResize(in, o.Has, o.Reason)
	if in.Status.Task == TaskResizeLive {
		in.Status.Task = TaskNone
		s.endActions(in, resultError, why)
	}
	in.Generation++
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// failLiveResize gives an instance its old flavor again, with what its guest keeps of the new vCPUs
// and memory. It returns the message for the user.
func (s instanceState) failLiveResize(in *Instance, has GuestSize, reason string) string {
	was, asked := in.Mode.GrowsFrom, &in.Spec.Flavor
	kept := CustomSize{
		VCPUs:     min(max(has.VCPUs, was.VCPUs), asked.VCPUs),
		MemoryMiB: min(max(has.MemoryMiB, was.MemoryMiB), asked.MemoryMiB),
	}
	flavor, outcome := was, "The server keeps its size."
	if kept.VCPUs > was.VCPUs || kept.MemoryMiB > was.MemoryMiB {
		flavor = kept.ApplyTo(was)
		flavor.GrownFrom = was.OriginalSize()
		outcome = fmt.Sprintf("The server now has %d vCPUs and %d MiB of memory.", kept.VCPUs, kept.MemoryMiB)
	}
	in.Spec.Flavor, in.Mode.GrowsFrom = *flavor, nil
	why := clip(outcome+" Cause: "+reason, maxText)
	s.event().because(s.event().announceInstance(in, "server.resize_ended", true, why), s.event().stateCause(in))
	return why
}

// finishLiveResize takes note that an instance's domain has the new size. A root disk in a volume is
// extended only now, because that cannot be undone.
func (s instanceState) finishLiveResize(in *Instance, v *verdict, warning string) {
	moves := in.Op != nil && (in.Op.Kind == OpResize || in.Op.Kind == OpMigrate)
	if (moves || in.Mode.GrowsFrom.ID == in.Spec.Flavor.ID) && s.t.allKnow(CommandSet20) {
		in.Mode.GrowsFrom = nil // The move has extended the root disk, and has its own event.
		return
	}
	f := &in.Spec.Flavor
	if err := s.checkRootExtension(in, f, in.Node); err != nil {
		why := s.failLiveResize(in, GuestSize{f.VCPUs, f.MemoryMiB}, "the root volume cannot be extended: "+err.Message)
		if in.Op == nil {
			v.result, v.why = resultError, why
		}
		return
	}
	s.extendRoot(in)
	in.Mode.GrowsFrom = nil
	message := "Resized to " + f.Name + " without a restart."
	if warning != "" {
		message += " " + warning
		if in.Op == nil && v.result == resultSuccess {
			v.why = warning
		}
	}
	e := s.event().announceInstance(in, "server.resize_ended", false, message)
	e.Private = warning == "" // The server's users have to act on a warning.
	s.event().because(e, s.event().stateCause(in))
}

// outgrowReplica makes an instance's replica stale unless it grows together with the root disk.
// The leader places no new replica meanwhile; see InstancesLackingReplica.
func (s instanceState) outgrowReplica(in *Instance) {
	switch r := in.Replica; {
	case r == nil, r.State == ReplicaStale, r.Growing && r.DiskGiB == in.Resources().DiskGiB:
	case in.ChangesOwnDisks():
		if !s.growReplica(in) {
			s.setReplica(in, ReplicaStale, "the root disk was extended")
		}
	case r.Growing:
		s.setReplica(in, ReplicaStale, "the root disk could not be extended")
	}
}
