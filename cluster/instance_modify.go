package cluster

import (
	"maps"
	"slices"
)

var rebuildTransition = transition{action: "rebuild", event: "rebuild_server", task: TaskRebuilding,
	from: []VMState{VMActive, VMStopped, VMError}, during: []TaskState{TaskNone}}

// rebuildInstance makes the instance's disks anew: its epoch goes up, and a tombstone tells its node to remove what was made
// for the one before.
func (s instanceState) rebuildInstance(o *RebuildInstance) ([]string, *Error) {
	old, err := s.permitted(o.ID, &rebuildTransition)
	if err != nil {
		return nil, err
	}
	if old.Op != nil {
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	}
	in := old.Clone()
	in.Spec.Image, in.Spec.Boot = o.Image, o.Boot
	in.Spec.Boot.EphemeralGiB, in.Spec.Boot.SwapMiB = old.Spec.Boot.EphemeralGiB, old.Spec.Boot.SwapMiB
	in.Spec.Boot.Hardware, in.Spec.Boot.Moved = old.Spec.Boot.Hardware, old.Spec.Boot.Moved
	if in.renewGenerationID(); !in.Spec.Boot.Volume {
		in.Timeline = s.t.fork(in, nil)
	}
	o.Change.apply(&in.Spec)
	if err := firstOf(
		s.t.checkKeepsMark(old, true),
		s.checkImageIs(o.Image),
		s.checkImageIs(o.Boot.Kernel),
		s.checkImageIs(o.Boot.Ramdisk),
		checkName("The instance's name", in.Spec.Name),
		checkText("The host name", in.Spec.Hostname),
		checkSpec(&in.Spec),
		old.Spec.checkSameHardware(&o.Boot),
		s.checkMetadataQuota(in.Project, in.Spec.Metadata),
	); err != nil {
		return nil, err
	}
	if more := in.Resources().Sub(old.Resources()); more.DiskGiB > 0 {
		if err := s.accepts(in.Node, more); err != nil {
			return nil, err
		}
	}
	if o.Reimage != "" { // last, since it stores the volume
		if err := s.volume().reimageRoot(in, o.Reimage); err != nil {
			return nil, err
		}
	}
	s.resetVariables(in, o)
	in.Images = s.bootImages(&in.Spec)
	through := max(in.Epoch, in.Epochs.Given)
	in.Epoch, in.Epochs.Disk = in.newEpoch(), 0
	s.node().protectNext(in, old)
	in.GuestPassword = ""
	in.Mode.Rescue = nil // there is nothing to be mended any more
	in.Generation++
	in.Status.Task, in.Status.Note, in.Status.Fault = TaskRebuilding, "", nil
	if in.Wanted != WantOff {
		in.Wanted = WantOn
	}
	s.entomb(in, in.Node, through, 0, Resources{})
	s.began(in, &rebuildTransition, o.By)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

func (c *SpecChange) apply(p *Spec) {
	set(&p.Name, c.Name)
	set(&p.Description, c.Description)
	set(&p.Hostname, c.Hostname)
	set(&p.Access, c.Access)
	set(&p.DiskConfig, c.DiskConfig)
	set(&p.KeyName, c.KeyName)
	set(&p.PublicKey, c.PublicKey)
	set(&p.UserData, c.UserData)
	set(&p.AdminPass, c.AdminPass)
	set(&p.Files, c.Files)
	if c.Metadata != nil {
		p.Metadata = maps.Clone(*c.Metadata)
	}
}

var (
	rescueTransition = transition{action: "rescue", event: "compute_rescue_instance", task: TaskRescuing,
		from: []VMState{VMActive, VMStopped, VMError}, during: []TaskState{TaskNone}}
	unrescueTransition = transition{action: "unrescue", event: "compute_unrescue_instance", task: TaskUnrescuing,
		from: []VMState{VMRescued}, during: []TaskState{TaskNone}}
)

func (s instanceState) rescueInstance(o *RescueInstance) ([]string, *Error) {
	t := &rescueTransition
	if o.End {
		t = &unrescueTransition
	}
	old, err := s.permitted(o.ID, t)
	if err != nil {
		return nil, err
	}
	in := old.Clone()
	if o.End {
		in.Wanted, in.Mode.Rescue = WantOn, nil
	} else {
		boot, cmdline := Spec{Image: o.Image, Boot: BootSource{Kernel: o.Kernel, Ramdisk: o.Ramdisk}}, o.Cmdline
		if o.Image == "" {
			boot = Spec{Image: in.Spec.Image, Boot: in.Spec.Boot}
			cmdline = in.Spec.Boot.Properties["os_command_line"]
		}
		if err := firstOf(s.checkImageIs(boot.Image), s.checkImageIs(boot.Boot.Kernel), s.checkImageIs(boot.Boot.Ramdisk),
			checkText("The admin password", o.AdminPass),
			checkText("The rescue device", o.Device), checkText("The rescue bus", o.Bus), checkLines("The kernel's command line", cmdline, maxLongText)); err != nil {
			return nil, err
		}
		in.Mode.Rescue = &Rescue{Images: s.bootImages(&boot), Cmdline: cmdline, AdminPass: o.AdminPass, Device: o.Device, Bus: o.Bus}
		in.Wanted = WantOn
	}
	in.Generation++
	in.Boot++ // whatever runs now makes way
	in.Status.Task, in.Status.Note = t.task, ""
	s.began(in, t, o.By)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// softDelete takes an instance out of use for a while, after which it is deleted for good.
func (s instanceState) softDelete(in *Instance, reclaim Time, by asked) {
	s.begin(in, actionDelete, by, "compute_soft_delete_instance")
	in.Mode.DeletedOff = in.Status.VM == VMStopped && in.Wanted == WantOff && s.t.allKnow(CommandSet20)
	in.Mode.Reclaim, in.Wanted = reclaim, WantOff
	in.Generation++
	in.Status.VM, in.Status.Task, in.Status.Note = VMSoftDeleted, TaskNone, ""
	if off(in.Status.Power) && s.t.allKnow(commandSet19) { // Its node has nothing to do, and so reports nothing.
		s.endActions(in, resultSuccess, "")
	}
	s.saveInstance(in)
}

const resetByHand = "The state was reset by an administrator."

func (s instanceState) resetInstance(o *ResetInstance) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	switch {
	case !ok:
		return nil, missingInstance(o.ID)
	case old.Wanted == WantDeleted:
		return nil, Errorf(Conflict, "Instance %s is being deleted", o.ID)
	case old.Node == "" && o.State == VMActive && !old.Mode.away():
		return nil, Errorf(Conflict, "Instance %s is not on any node", o.ID)
	case old.Op != nil && old.Op.Step == StepMigrating:
		return nil, Errorf(Conflict, "Instance %s is being migrated: abort that first", o.ID)
	case old.Op != nil && old.Op.Step == StepAsking:
		return nil, Errorf(Conflict,
			"Instance %s was being migrated, and the destination has not yet reported whether the guest arrived", o.ID)
	case old.Op != nil && old.Op.Step == StepWaiting && !old.Arrived() && s.t.isDead(old.Node): // its disks at the source would go
		return nil, Errorf(Conflict,
			"Instance %s was moved to a node that is dead: revert the move or remove "+
				"the node to return to its previous disks", o.ID)
	case old.Orphaned(): // nothing else would bring it to what is left of it
		return nil, Errorf(Conflict, "Instance %s is being started elsewhere, because its node was removed", o.ID)
	}
	if err := oneOf("The state", o.State, VMActive, VMError); err != nil {
		return nil, err
	}
	in := old.Clone()
	s.volume().forgetOff(in)
	if in.Op != nil {
		s.failOperation(in, resetByHand)
	}
	s.endActions(in, resultError, resetByHand)
	s.note(in, actionResetState, o.By)
	in.Status.Task, in.Status.Note = TaskNone, ""
	if in.Op != nil {
		in.Status.Task = TaskResizeRevert // it goes back to where it was, and its node does that for no instance that merely is in error
	}
	in.Status.VM, in.Status.Fault = o.State, nil
	in.Mode.Reclaim, in.Mode.Error = 0, o.State == VMError
	if in.Node == "" && o.State == VMActive {
		in.Status.VM = VMOffloaded
	}
	if o.State == VMError {
		in.Status.Fault = &Fault{Code: faultCode, Message: resetByHand, Created: s.t.meta.Time}
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

var (
	attachPortTransition = transition{action: "attach_interface", event: "compute_attach_interface",
		from: []VMState{VMActive, VMPaused, VMStopped}, during: []TaskState{TaskNone}}
	detachPortTransition = transition{action: "detach_interface", event: "compute_detach_interface",
		from: []VMState{VMActive, VMPaused, VMStopped}, during: []TaskState{TaskNone}}
)

func (s instanceState) attachPort(o *AttachPort) ([]string, *Error) {
	old, err := s.permitted(o.ID, &attachPortTransition)
	if err != nil {
		return nil, err
	}
	if (o.Port.New == nil) == (o.Port.Existing == "") {
		return nil, Errorf(Invalid, "A port to attach is either an existing one or a new one")
	}
	if err := checkText("The tag", o.Port.Tag); err != nil {
		return nil, err
	}
	if o.Port.New != nil {
		if err := checkPort(o.Port.New); err != nil {
			return nil, err
		}
	}
	if len(old.Ports) >= maxPortsPerInstance {
		return nil, Errorf(OverQuota, "Instance %s has %d ports already", o.ID, len(old.Ports))
	}
	in := old.Clone()
	var undo undoPorts
	if err := s.attach(in, &o.Port, &undo); err != nil {
		undo.run(s.state)
		return nil, err
	}
	port := in.Ports[len(in.Ports)-1]
	attached, _ := s.t.ports.Get(port)
	if err := s.changeDirectPort(in, attached); err != nil {
		undo.run(s.state)
		return nil, err
	}
	in.Generation++
	s.beginNICAction(in, s.macOf(port), &attachPortTransition, o.By)
	s.saveInstance(in)
	return []string{string(port)}, nil
}

func (s instanceState) detachPort(o *DetachPort) ([]string, *Error) {
	if o.Refused != "" {
		return s.refuseNIC(o)
	}
	old, err := s.permitted(o.ID, &detachPortTransition)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(old.Ports, o.Port) {
		return nil, Errorf(NotFound, "Port %s is not attached to instance %s", o.Port, o.ID)
	}
	mac := s.macOf(o.Port)
	port, _ := lookup(&s.t.ports, o.Port)
	rest := old.Clone()
	rest.removePort(o.Port, s.t.allKnow(commandSet16))
	if err := s.changeDirectPort(rest, port); err != nil {
		return nil, err
	}
	in := s.withoutPort(rest, o.Port)
	s.beginNICAction(in, mac, &detachPortTransition, o.By)
	s.saveInstance(in)
	return []string{string(o.Port)}, nil
}

func (s instanceState) macOf(id PortID) string {
	if p, ok := s.t.ports.Get(id); ok {
		return p.MAC
	}
	return ""
}
