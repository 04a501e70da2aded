package cluster

import "iter"

func networkOfPort(p *Port) string { return string(p.Network) }
func projectOfPort(p *Port) string { return string(p.Project) }
func deviceOfPort(p *Port) string  { return p.Device }
func nameOfPort(p *Port) string    { return p.Name }
func macOfPort(p *Port) string     { return p.MAC }

// portOrder sorts the ports of each group by ID.
func portOrder(group func(*Port) string) indexOrder[Port] {
	return indexOrder[Port]{
		group:  group,
		prefix: func(p *Port) uint64 { return textPrefix(p.ID) },
		less:   func(a, b *Port) bool { return a.ID < b.ID },
	}
}

// groupPort says that a port has a security group.
type groupPort struct {
	group SecurityGroupID
	port  *Port
}

func groupPortOrder() indexOrder[groupPort] {
	return indexOrder[groupPort]{
		group:  func(e *groupPort) string { return string(e.group) },
		prefix: func(e *groupPort) uint64 { return textPrefix(e.port.ID) },
		less:   func(a, b *groupPort) bool { return a.port.ID < b.port.ID },
	}
}

//go:noinline
func (t *tables) portsOn(id NetworkID) iter.Seq[*Port] { return t.portOf.from(&Port{Network: id}) }

//go:noinline
func (t *tables) portsOfDevice(device string) iter.Seq[*Port] {
	return t.portOfDevice.from(&Port{Device: device})
}

//go:noinline
func (t *tables) portsWithGroup(id SecurityGroupID) iter.Seq[*Port] {
	return func(yield func(*Port) bool) {
		for e := range t.portsWith.from(&groupPort{id, new(Port)}) {
			if !yield(e.port) {
				return
			}
		}
	}
}

// macTaken reports whether a port other than p has p's MAC on its physical network.
func (t *tables) macTaken(p *Port) bool {
	for other := range t.portsByMAC.from(&Port{MAC: p.MAC}) {
		if other.ID != p.ID && t.macKey(other) == t.macKey(p) {
			return true
		}
	}
	return false
}

// PortsIn yields the ports that belong to a project, by ID.
//
//go:noinline
func (v *View) PortsIn(project ProjectID) iter.Seq[*Port] {
	return tablesOf(v).portsIn.from(&Port{Project: project})
}

// PortsNamed yields the ports with a name, which must not be empty, by ID.
//
//go:noinline
func (v *View) PortsNamed(name string) iter.Seq[*Port] {
	return tablesOf(v).portsByName.from(&Port{Name: name})
}

// PortsFrom yields the ports whose ID is first or sorts after it, by ID.
//
//go:noinline
func (v *View) PortsFrom(first PortID) iter.Seq[*Port] {
	return func(yield func(*Port) bool) {
		tablesOf(v).ports.Ascend(first, func(_ PortID, p *Port) bool { return yield(p) })
	}
}
