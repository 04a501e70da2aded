package cluster

import (
	"cmp"
	"slices"
)

// TakeServerPlace restores a backup as a new server that takes the place of a lost one. The lost
// server gives up its ports and is stopped, but keeps its disks and volumes, which may be newer than the
// backup. Its backup schedules move when the restore succeeds. The result names the new server.
type TakeServerPlace struct {
	// New names the lost server's ports, in their order, if it has any.
	New  RestoreServerBackup `json:"new"`
	Lost InstanceID          `json:"lost"` // may have been deleted

	// FloatingIPs are associated with the new server's ports. They must be unused.
	FloatingIPs map[PortID][]SavedFloatingIP `json:"floating_ips,omitempty"`
}

// SavedFloatingIP is a floating IP that was associated with a saved port.
type SavedFloatingIP struct {
	ID           FloatingIPID `json:"id"`
	Address      string       `json:"address"`
	FixedAddress string       `json:"fixed_address"`
}

// Kind implements Op.
func (*TakeServerPlace) Kind() Kind { return 651 }

func (o *TakeServerPlace) servers(*View) []InstanceID { return []InstanceID{o.Lost} }

// replacedSuffix is added to the name of a lost server if its successor has the same.
const replacedSuffix = "-replaced"

func (s backupState) takeServerPlace(o *TakeServerPlace) ([]string, *Error) {
	if lost, ok := s.t.instances.Get(o.Lost); ok {
		if err := s.t.checkPlaceIsFree(lost, &o.New); err != nil {
			return nil, err
		}
		if err := s.retireServer(lost, &o.New); err != nil {
			return nil, err
		}
	}
	ids, err := s.restoreServerBackup(&o.New)
	if err != nil {
		return nil, err
	}
	in, _ := s.t.instances.Get(o.New.Server.ID)
	for _, port := range in.Ports {
		for _, f := range o.FloatingIPs[port] {
			if err := s.network().reassociate(in.Project, f, port); err != nil {
				return nil, err
			}
		}
	}
	in = in.Clone()
	lost, _ := lookup(&s.t.instances, o.Lost)
	in.Succeeds = cmp.Or(lost.Succeeds, o.Lost) // The lost server may itself be a failed attempt.
	if s.t.allKnow(commandSet17) {
		s.inheritSettings(in, o.Lost)
	}
	s.instance().saveInstance(in)
	return ids, nil
}

// maxPredecessors limits Instance.Predecessors.
const maxPredecessors = 8

// inheritSettings gives a new server what the proposer cannot put into its spec: the backups, operators,
// lock and CPU settings of the server whose place it takes.
func (s backupState) inheritSettings(in *Instance, id InstanceID) {
	b, _ := s.t.backups.Get(in.RestoredFrom)
	lost, exists := lookup(&s.t.instances, id)
	for _, one := range slices.Concat([]InstanceID{in.Succeeds, InstanceID(b.Source.ID)}, lost.Predecessors) {
		if len(in.Predecessors) < maxPredecessors && !slices.Contains(in.Predecessors, one) {
			in.Predecessors = append(in.Predecessors, one)
		}
	}
	if !exists || lost.Wanted == WantDeleted {
		return
	}
	in.Spec.Locked, in.Spec.LockReason = lost.Spec.Locked, lost.Spec.LockReason
	if in.Spec.Flavor.VCPUs == lost.Spec.Flavor.VCPUs { // The CPU topology has to fit.
		in.Spec.Boot.keepHostSettings(&lost.Spec.Boot)
	}
	s.identity().copyGrants(lost.ID, in.ID)
}

// HasSuccessor reports whether a restored server has taken the place of one that has stayed off since.
func (v *View) HasSuccessor(lost *Instance) bool { return tablesOf(v).hasSuccessor(lost) }

func (t *tables) hasSuccessor(lost *Instance) bool {
	if len(lost.Ports) > 0 || lost.Wanted != WantOff {
		return false
	}
	_, ok := t.successorOf(lost.ID)
	return ok
}

// successorOf returns the last server whose restore has taken the place of another, directly or not.
func (t *tables) successorOf(id InstanceID) (last *Instance, ok bool) {
	for in := range resolved(&t.successors, &t.instances, string(id)+sep) {
		if in.Succeeds == "" && (!ok || in.Number > last.Number) {
			last, ok = in, true
		}
	}
	return last, ok
}

// inheritSchedules gives a server whose restore has succeeded the schedules of the one whose place it took.
func (s backupState) inheritSchedules(in *Instance) {
	if in.Succeeds == "" {
		return
	}
	for _, old := range collect(s.t.backupSchedulesOf(in.Project)) {
		if old.Of.Server == in.Succeeds {
			b := *old
			b.Of.Server, b.Revision = in.ID, s.t.meta.Index
			s.putBackupSchedule(&b)
		}
	}
	in.Succeeds = ""
}

// checkPlaceIsFree refuses unless the lost server's guest is known to be off. A host that is only
// silent, or whose lease has expired, may still run it and use its addresses.
func (t *tables) checkPlaceIsFree(lost *Instance, by *RestoreServerBackup) *Error {
	host, _ := lookup(&t.nodes, lost.Node)
	stopped := lost.Wanted == WantOff && lost.Status.Task == TaskNone && off(lost.Status.Power)
	same := func(id PortID, p NewPort) bool { return id == p.Existing }
	switch {
	case lost.Project != by.Project:
		return missingInstance(lost.ID)
	case lost.Op != nil || lost.Mode.Await != "" || lost.Mode.Restore != "" || lost.RunsFromBackup() || lost.Status.VM == VMBuilding ||
		lost.Node == "" && lost.Status.Task != TaskNone:
		return Errorf(Conflict, "Instance %s is in another operation", lost.ID)
	case lost.Node != "" && !stopped && (host.Lost == nil || !host.Lost.Confirmed):
		err := Errorf(Conflict, "Server %s may still be running with its addresses. Stop it first. If its host is down, "+
			"an administrator must confirm that the host is off", lost.ID).WithHint(", with `kilonova node confirm-dead`.")
		if host.Lost != nil {
			return err.WithRemedy(RemedyConfirmDead, string(lost.Node))
		}
		return err
	case len(lost.Ports) > 0 && !slices.EqualFunc(lost.Ports, by.Server.Ports, same):
		return Errorf(Stale, "The ports of server %s were changed in the meantime.", lost.ID)
	}
	return nil
}

// retireServer takes the ports from a server whose guest is off, and keeps it off if its host returns.
func (s backupState) retireServer(lost *Instance, by *RestoreServerBackup) *Error {
	in := lost.Clone()
	if in.Wanted != WantDeleted && in.Node != "" {
		s.instance().endActions(in, resultError, "A restored server took its place.")
		in.Wanted = WantOff
		in.Status.Power, in.Status.Task, in.Status.Note = PowerShutdown, TaskNone, ""
		if in.Status.VM != VMError && in.Status.VM != VMShelved {
			in.Status.VM = in.resting()
		}
	}
	if in.Spec.Name == by.Server.Name {
		in.Spec.Name = clip(in.Spec.Name, maxName-len(replacedSuffix)) + replacedSuffix
	}
	in.Ports, in.Mode.HaltedBy = nil, ""
	in.Generation++
	for _, id := range lost.Ports {
		p, _ := s.t.ports.Get(id)
		if err := s.instance().changeDirectPort(in, p); err != nil {
			return err
		}
		s.network().unbindPort(p)
	}
	s.event().announceInstance(lost, "server.replaced", false, "Server "+string(by.Server.ID)+" took its place.")
	s.instance().saveInstance(in)
	return nil
}

func (t *tables) describeFloatingIPs(port PortID) (saved []SavedFloatingIP) {
	for f := range resolved(&t.floatingIPsTo, &t.floatingIPs, string(port)+sep) {
		if f.Target == port {
			saved = append(saved, SavedFloatingIP{f.ID, f.Address, f.FixedAddress})
		}
	}
	return saved
}
