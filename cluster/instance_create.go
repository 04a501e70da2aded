package cluster

import "strings"

const (
	defaultZone   = "nova" // Nova's name for the zone of what has none
	faultCode     = 500    // as Nova shows the faults of instances
	noValidHost   = "No valid host was found. There are not enough hosts available."
	computePrefix = "compute:" // of the device owner of an instance's ports, before the zone
)

func (s instanceState) createInstances(o *CreateInstances) ([]string, *Error) {
	if len(o.FloatingIPs) == 0 {
		return s.makeInstances(o)
	}
	return transactional(instanceState.makeWithFloatingIPs)(s, o)
}

func (s instanceState) makeWithFloatingIPs(o *CreateInstances) ([]string, *Error) {
	ids, err := s.makeInstances(o)
	for i := 0; err == nil && i < len(o.FloatingIPs); i++ {
		_, err = s.network().saveFloatingIP(&o.FloatingIPs[i])
		if err != nil && err.Code == NoRoom && i > 0 {
			err.Plainly("The servers need %d floating IPs, but the network %s has addresses for only %d.",
				len(o.FloatingIPs), o.FloatingIPs[i].FloatingIP.Network, i)
		}
	}
	return ids, err
}

func (s instanceState) makeInstances(o *CreateInstances) ([]string, *Error) {
	if err := s.checkCreate(o); err != nil {
		return nil, err
	}
	var undo undoPorts
	volumes := undoVolumes{count: s.t.meta.AttachmentCount}
	made := make([]*Instance, len(o.Items))
	for i := range o.Items {
		in := s.newInstance(o, &o.Items[i])
		made[i] = in
		for j := range o.Items[i].Ports {
			if err := s.attach(in, &o.Items[i].Ports[j], &undo); err != nil {
				volumes.run(s.state)
				undo.run(s.state)
				return nil, err
			}
		}
		if err := s.volume().giveVolumes(in, o.Items[i].Volumes, &volumes); err != nil {
			volumes.run(s.state)
			undo.run(s.state)
			return nil, err
		}
	}
	ids := make([]string, len(made))
	for i, in := range made {
		s.t.meta.InstanceCount++
		in.Number, in.LaunchIndex = s.t.meta.InstanceCount, i
		s.setInitialState(in, o)
		s.build(in, o, &o.Items[i])
		ids[i] = string(in.ID)
	}
	return ids, nil
}

// newInstance makes the record of an instance that has no node yet.
func (s instanceState) newInstance(o *CreateInstances, item *NewInstance) *Instance {
	spec := o.Spec
	spec.Name, spec.Hostname = item.Name, item.Hostname
	now, project, user := s.t.meta.Time, o.Project, o.User
	shareText(&s.shared, &project)
	shareText(&s.shared, &user)
	return &Instance{
		ID: item.ID, Revision: s.t.meta.Index, Project: project, User: user, Spec: spec,
		Generation: 1, Wanted: WantOn, Placement: item.Explanation, Images: s.bootImages(&spec),
		Status: Status{VM: VMBuilding, Task: TaskScheduling},
		Times:  InstanceTimes{Created: now, Updated: now},

		Platform: InstancePlatform{NodeCPU: s.t.allKnow(commandSet11)},
	}
}

// bootImages are the images that an instance boots from, as far as they have data.
func (s instanceState) bootImages(spec *Spec) []BootImage {
	var images []BootImage
	for _, p := range []struct {
		part BootPart
		id   ImageID
	}{{BootDisk, spec.Image}, {BootKernel, spec.Boot.Kernel}, {BootRamdisk, spec.Boot.Ramdisk}} {
		if img, ok := s.t.images.Get(p.id); ok && img.Data != nil {
			images = append(images, s.t.bootImageOf(p.part, img))
		}
	}
	return images
}

// build stores a new instance: on its node if it still fits there, waiting for one if it does not or none was
// looked for yet, or in error if there is none.
func (s instanceState) build(in *Instance, o *CreateInstances, item *NewInstance) {
	by := asked{request: o.Request, project: in.Project, user: in.User}
	switch {
	case item.Node != "" && s.admits(in, item.Node) == nil:
		if len(item.Volumes) > 0 { // who has a volume and is not there may still write to it; see written
			s.putInstance(in.Clone())
		}
		s.settle(in, item.Node)
		s.begin(in, actionCreate, by, eventBuild)
	case item.Node == "" && item.Explanation != nil:
		s.begin(in, actionCreate, by, eventSchedule)
		s.strand(in)
	default:
		in.Placement = nil
		s.begin(in, actionCreate, by, "")
	}
	s.shared.instance(in)
	s.event().announceState(in)
	s.putInstance(in)
	s.volume().leftWith(in)
}

// admits tells why an instance that has no node may not have this one; nil: it may. What its leader chose by may have changed since.
func (s instanceState) admits(in *Instance, node NodeID) *Error {
	return firstOf(s.accepts(node, in.Resources()), s.zoneAdmits(in, node), s.groupAdmits(in, node), s.volume().volumesAccept(in, node, nil),
		s.hardwareAdmits(in, &in.Spec.Flavor, node))
}

func (s instanceState) zoneAdmits(in *Instance, node NodeID) *Error {
	where := in.Spec.Scheduling
	n, ok := s.t.nodes.Get(node)
	if !ok || where.Zone == "" || where.Forced || where.Zone == s.t.zoneOf(n) {
		return nil
	}
	return Errorf(NoRoom, "The node %s is not in the zone %s any more", s.t.hostInText(n.ID), where.Zone)
}

// settle gives an instance its node.
func (s instanceState) settle(in *Instance, id NodeID) {
	shareText(&s.shared, &id)
	in.Node = id
	in.Epoch, in.Epochs.Disk = in.Epoch+1, 0
	if in.Epochs.Given != 0 {
		in.Epoch = in.newEpoch()
	}
	s.requireClaim(in)
	s.claimHardware(in, &in.Spec.Flavor, id, in.Epoch)
	s.holdHardware(in)
	in.Mode.Host = ""
	in.Status.Task = TaskSpawning
	s.pinMachineType(in)
	s.network().setPortOwner(in, s.portOwner(in))
	s.volume().bringVolumes(in)
	s.node().protectAgain(in)
}

// strand puts an instance that found no node in error.
func (s instanceState) strand(in *Instance) {
	f := &Fault{Code: faultCode, Message: noValidHost, Created: s.t.meta.Time}
	if in.Placement != nil && len(in.Placement.Reasons) > 0 {
		f.Message = clip(noValidHost+" "+strings.Join(in.Placement.Reasons, ", "), maxName)
		f.Details = strings.Join(in.Placement.Reasons, "\n")
	}
	in.Status = Status{VM: VMError, Fault: f}
	if in.Mode.away() { // it stays where it is, in its image or its volumes
		in.Status.VM, in.Wanted, in.Mode.Host = VMOffloaded, WantOff, ""
	}
	s.endActions(in, resultError, noValidHost)
}

// accepts tells why a node does not take an instance of that size; nil: it does.
func (s instanceState) accepts(id NodeID, r Resources) *Error {
	if err := s.serves(id); err != nil {
		return err
	}
	if n, _ := s.t.nodes.Get(id); n.Service.Disabled || n.Service.Draining {
		return s.t.takesNone(n)
	}
	return s.fits(id, r)
}

// keepsOn is accepts for a node that has the copy of the instance's disks that this goes on from: nothing comes there that was not there before.
func (s instanceState) keepsOn(id NodeID, r Resources) *Error {
	return firstOf(s.serves(id), s.fits(id, r))
}

// serves tells why a node can run nothing, for all that is known of it; nil: it can.
func (s instanceState) serves(id NodeID) *Error {
	n, ok := s.t.nodes.Get(id)
	switch {
	case s.t.meta.Restored.Held():
		return Errorf(NoRoom,
			"The cluster was restored from a backup, and an operator has not yet "+
				"confirmed that the original cluster is shut down")
	case !ok:
		return Errorf(NoRoom, "The node %.64s is not in the cluster", id)
	case n.Witness, !n.Host.Ready:
		return Errorf(NoRoom, "The hypervisor of node %s is not ready", s.t.hostInText(n.ID))
	case n.Lost != nil, s.node().expelled(id):
		return Errorf(NoRoom, "The node %s is declared dead", s.t.hostInText(n.ID))
	case n.Service.ForcedDown:
		return s.t.takesNone(n)
	}
	return nil
}

func (t *tables) takesNone(n *Node) *Error {
	return Errorf(NoRoom, "The node %s does not accept new instances", t.hostInText(n.ID))
}

// fits tells why a node has no room for so much; nil: it has.
func (s instanceState) fits(id NodeID, r Resources) *Error {
	n, ok := s.t.nodes.Get(id)
	if ok && !s.t.reservedOn(id).Add(r).Fits(n.Capacity.Limit()) {
		return Errorf(NoRoom, "The node %s has no capacity for %d vCPUs, %d MiB of memory and %d GiB of disk",
			n.Name, r.VCPUs, r.MemoryMiB, r.DiskGiB)
	}
	return nil
}

// freeDiskGiB returns the disk space of a node that is not reserved. It is negative if the node is
// overcommitted, as after its disk became smaller.
func (t *tables) freeDiskGiB(id NodeID) int64 {
	n, _ := lookup(&t.nodes, id)
	return n.Capacity.Limit().DiskGiB - t.reservedOn(id).DiskGiB
}

// portOwner is the device owner of an instance's ports.
func (s instanceState) portOwner(in *Instance) string {
	zone := in.Spec.Scheduling.Zone
	if n, ok := s.t.nodes.Get(in.Node); ok {
		zone = s.t.zoneOf(n)
	}
	if zone == "" {
		zone = defaultZone
	}
	return computePrefix + zone
}

// attach gives a new instance one port. The instance itself is stored later.
func (s instanceState) attach(in *Instance, np *NewPort, undo *undoPorts) *Error {
	owner := s.portOwner(in)
	if np.Existing != "" {
		old, err := s.network().bindPort(np, in, owner)
		if err != nil {
			return err
		}
		undo.bound = append(undo.bound, old)
		in.Ports = append(in.Ports, np.Existing)
		return nil
	}
	p := np.New.Clone()
	p.Project, p.Device, p.DeviceOwner, p.DeviceTag, p.AutoDelete = in.Project, string(in.ID), owner, np.Tag, true
	p.Switched = s.t.allKnow(commandSet12)
	s.shared.port(p)
	u, _ := s.t.usage.Get(p.Project)
	switch {
	case s.quota().exceeds(p.Project, QuotaPorts, u.Ports, 1):
		return Errorf(OverQuota, "Maximum number of ports exceeded").Because(CausePortQuota).
			usedUp("ports").WithRemedy(RemedyRaiseQuota, string(p.Project))
	case s.hasPort(p.ID):
		return Errorf(Conflict, "Port %s exists already", p.ID)
	}
	if err := s.t.checkQoSPolicyExists(p.QoSPolicy); err != nil && s.t.allKnow(commandSet16) {
		return err
	}
	if err := s.network().makePort(p, false); err != nil {
		return err
	}
	undo.made = append(undo.made, p)
	in.Ports = append(in.Ports, p.ID)
	return nil
}

func (s instanceState) hasPort(id PortID) bool { _, ok := s.t.ports.Get(id); return ok }

// undoPorts is what a create did to ports, for the case that it is refused half-way.
type undoPorts struct {
	made  []*Port
	bound []*Port // as they were before
}

func (u *undoPorts) run(s *state) {
	for _, p := range u.made {
		s.network().dropPort(p)
	}
	for _, p := range u.bound {
		s.network().putPort(p)
	}
}
