package cluster

import (
	"fmt"
	"slices"
)

// TransferInstance moves a server to another project, with its ports, floating IPs, volumes, snapshots,
// backups and its own backup schedules. No data moves, and the guest keeps running. If anything
// cannot follow, or the project could not create such a server, nothing changes. The server's key and
// user data are dropped.
type TransferInstance struct {
	ID      InstanceID `json:"id"`
	By      By         `json:"by"`
	Project ProjectID  `json:"project"`
	// Network is for the NICs whose own network the project cannot use. They get new addresses.
	Network NetworkID `json:"network,omitempty"`
}

// Kind implements Op.
func (*TransferInstance) Kind() Kind { return 835 }

func (o *TransferInstance) servers(*View) []InstanceID { return []InstanceID{o.ID} }

var transferTransition = transition{
	action: "change_project", words: "move to another project", unplaced: true, during: []TaskState{TaskNone},
	from: []VMState{VMActive, VMStopped, VMPaused, VMSuspended, VMOffloaded},
}

// transfer is a server's move from one project to another.
type transfer struct {
	server   *Instance // as it is before
	from, to *Project
}

// refuse returns a Conflict that gives the reason why the server cannot move.
func (x *transfer) refuse(format string, args ...any) *Error {
	return Errorf(Conflict, "Server %q cannot move to project %s: %s", x.server.Spec.Name, x.to.Name, fmt.Sprintf(format, args...))
}

// TransferNotes says what else changes when a server moves to a project.
func (v *View) TransferNotes(in *Instance, to *Project) []string {
	t := tablesOf(v)
	from, _ := lookup(&t.projects, in.Project)
	x := &transfer{in, from, to}
	notes := slices.Concat(t.ownerTransferNotes(x), t.portTransferNotes(x), t.volumeTransferNotes(x), t.scheduleTransferNotes(x))
	if g, ok := t.groups.Get(in.Spec.Scheduling.Group); ok {
		notes = append(notes, fmt.Sprintf("It leaves the server group %s.", g.Name))
	}
	if len(collect(v.ServerGrants(in.ID))) > 0 {
		notes = append(notes, "Its own operators lose their access.")
	}
	return notes
}

func (s instanceState) transferInstance(o *TransferInstance) ([]string, *Error) {
	old, err := s.permitted(o.ID, &transferTransition)
	if err := firstOf(err, s.identity().checkProjectIs(o.Project)); err != nil {
		return nil, err
	}
	x := &transfer{server: old}
	x.from, _ = lookup(&s.t.projects, old.Project)
	x.to, _ = lookup(&s.t.projects, o.Project)
	switch {
	case o.Project == old.Project:
		return nil, Errorf(Conflict, "Server %q is in project %s already.", old.Spec.Name, x.to.Name)
	case x.to.Disabled:
		return nil, x.refuse("the project is disabled.")
	case old.Op != nil || old.Mode.Restore != "" || old.Mode.Cards:
		return nil, x.refuse("another operation is under way.")
	case old.Mode.Shelved != "":
		return nil, x.refuse("its disk is in an image of its present project. Unshelve it first.")
	}
	before := s.t.quotaCounts(o.Project)
	in := old.Clone()
	in.Project, in.Spec.Scheduling.Group = o.Project, ""
	in.Generation++ // Its ports have other security groups, and its domain names the project.
	checked := s.t.allKnow(commandSet17)
	if checked {
		if err := firstOf(s.checkNewOwner(x), s.checkConfigDrive(x)); err != nil {
			return nil, err
		}
		in.Spec, in.GuestPassword = in.Spec.ForNewOwner(), ""
	}
	if err := firstOf(
		s.quota().checkUserQuota(o.Project, in.User, 1, in.charged()),
		s.quota().checkDeviceQuota(o.Project, 1, &in.Spec.Flavor, nil),
		s.backup().transferBackups(x),
		s.volume().transferVolumes(x),
		s.transferPorts(x, in, o.Network),
	); err != nil {
		return nil, err
	}
	if checked {
		s.backup().transferDescriptions(x, in)
		s.volume().transferDiskMoves(x)
	}
	if s.t.allKnow(commandSet19) {
		s.identity().dropGrantsOn(in.ID)
	}
	s.note(in, transferTransition.action, o.By)
	s.saveInstance(in)
	if err := s.quota().checkTransfer(x, before); err != nil {
		return nil, err
	}
	s.event().announceInstance(old, "server.left_project", false, fmt.Sprintf("It moved to project %s.", x.to.Name))
	return []string{string(in.ID)}, nil
}

// transferPorts moves the ports of a server, and stores the IDs of those that it replaces in in.
func (s instanceState) transferPorts(x *transfer, in *Instance, other NetworkID) *Error {
	for i, id := range in.Ports {
		was, _ := lookup(&s.t.ports, id)
		p, err := s.network().portFor(x, was)
		if err != nil {
			return err
		}
		own := s.t.networkOf(id)
		if s.t.mayUseNetwork(x.to.ID, own) {
			if err := s.network().transferPort(x, p); err != nil {
				return err
			}
			continue
		}
		n, ok := s.t.networks.Get(other)
		node, placed := s.t.nodes.Get(in.Node)
		switch {
		case other == "":
			return x.refuse("the project cannot use the network %s. Share that with the project, or choose another network.", own.Name)
		case !ok || !s.t.mayUseNetwork(x.to.ID, n):
			return x.refuse("the project cannot use the chosen network.")
		case placed && !node.Reaches(n):
			return x.refuse("the network %s is not available on the server's host.", n.Name)
		case was.Binding.Direct:
			return x.refuse("a port with the vnic_type direct cannot change its network.")
		}
		move := &NICMove{Port: PortID(derivedUUID(string(id), sortable(s.t.meta.Index))), Network: other}
		if err := s.moveNIC(in, was, p, move); err != nil {
			return err
		}
		in.Ports[i] = p.ID
	}
	return nil
}
