package cluster

import "slices"

// beginNICAction records that an instance begins to get or to lose a card.
func (s instanceState) beginNICAction(in *Instance, mac string, t *transition, by By) {
	s.endNICActions(in.ID, mac, resultSuperseded, "superseded by "+t.action) // it is to go again before it has come
	a := s.newAction(in, t.action, asked{request: by.Request, project: by.Project, user: by.User})
	a.Card = mac
	a.Events = []Event{{Name: t.event, Node: in.Node, Started: s.t.meta.Time, Number: 1}}
	s.keepAction(in, a)
	in.Mode.Error, in.Mode.Cards = false, true
}

// nicActionsDone takes note that an instance's node has nothing more to do about cards.
func (s instanceState) nicActionsDone(in *Instance, result, details string) {
	in.Mode.Cards = false
	s.endNICActions(in.ID, "", result, details)
}

// abandonNICActions ends what no node will say anything about.
func (s instanceState) abandonNICActions(in *Instance) {
	switch {
	case !in.Mode.Cards || in.Op != nil || in.Status.Task != TaskNone:
	case in.Status.VM == VMError: // its node leaves it alone
		s.nicActionsDone(in, resultError, "The instance is in error.")
	case in.Node == "": // it is built with them when it comes back
		s.nicActionsDone(in, resultSuccess, "")
	}
}

// endNICActions finishes what beginNICAction began for a card; "": for all of the instance's.
func (s instanceState) endNICActions(id InstanceID, mac, result, details string) {
	for _, a := range s.actionsOf(id) {
		if a.Card != "" && a.open() && (mac == "" || a.Card == mac) {
			s.finish(a, result, details)
		}
	}
}

// refuseNIC records that a guest does not take a card, which is taken away again, or does not let go of one that has no port any more.
func (s instanceState) refuseNIC(o *DetachPort) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if err := firstOf(checkText("The NIC", o.Card), checkLines("The failure reason", o.Refused, maxPropertyLen)); err != nil {
		return nil, err
	}
	if slices.Contains(old.Ports, o.Port) {
		aside := old.Op == nil && old.Wanted != WantDeleted // its guest may be on its way to be halted, or to go on
		if _, err := s.permitted(o.ID, &detachPortTransition); err != nil && !aside {
			return nil, err
		}
		s.saveInstance(s.withoutPort(old, o.Port))
	}
	s.endNICActions(o.ID, o.Card, resultError, o.Refused)
	return []string{string(o.ID)}, nil
}

// withoutPort is an instance that has a port no more, which is free or gone.
func (s instanceState) withoutPort(old *Instance, id PortID) *Instance {
	in := old.Clone()
	in.removePort(id, s.t.allKnow(commandSet16))
	in.Generation++
	gone := *in
	gone.Ports = []PortID{id}
	s.network().releasePorts(&gone)
	return in
}
