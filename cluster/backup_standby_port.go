package cluster

import "slices"

// FreeStandbyPort takes a port from a server of a standby's project that does not run here, because the other site
// has given the port or its address to something else. The port stays. The command is Stale outside an activation.
type FreeStandbyPort struct {
	Standby string `json:"standby"`
	Port    PortID `json:"port"`
}

// Kind implements Op.
func (*FreeStandbyPort) Kind() Kind { return 997 }

func (s backupState) freeStandbyPort(o *FreeStandbyPort) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.Standby)
	if err != nil {
		return nil, err
	}
	port, _ := lookup(&s.t.ports, o.Port)
	old, ok := s.t.instances.Get(InstanceID(port.Device))
	switch {
	case !sb.Activating():
		return nil, Errorf(Stale, "That activation has ended.")
	case !ok || old.Project != sb.Project || old.RunsHere() || !slices.Contains(old.Ports, o.Port):
		return nil, Errorf(Conflict, "Port %.64s does not belong to a server that this site keeps off.", o.Port)
	}
	in, kept := old.Clone(), port.Clone()
	in.removePort(o.Port, true)
	in.Generation++
	kept.AutoDelete = false
	s.network().unbindPort(kept)
	s.instance().saveInstance(in)
	return []string{string(o.Port)}, nil
}
