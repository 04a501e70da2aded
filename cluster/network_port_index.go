package cluster

import (
	"iter"
	"strings"
)

func networkOfPort(p *Port) string { return string(p.Network) }
func projectOfPort(p *Port) string { return string(p.Project) }
func deviceOfPort(p *Port) string  { return p.Device }

// portOrder sorts ports by a group, and then by ID.
func portOrder(group func(*Port) string) func(a, b *Port) bool {
	return func(a, b *Port) bool {
		if c := strings.Compare(group(a), group(b)); c != 0 {
			return c < 0
		}
		return a.ID < b.ID
	}
}

//go:noinline
func (t *tables) portsOn(id NetworkID) iter.Seq[*Port] {
	return ascending(&t.portOf, &Port{Network: id}, func(p *Port) bool { return p.Network == id })
}

//go:noinline
func (t *tables) portsOfDevice(device string) iter.Seq[*Port] {
	return ascending(&t.portOfDevice, &Port{Device: device}, func(p *Port) bool { return p.Device == device })
}

// PortsIn yields the ports that belong to a project, by ID.
func (v *View) PortsIn(project ProjectID) iter.Seq[*Port] {
	return ascending(&tablesOf(v).portsIn, &Port{Project: project}, func(p *Port) bool { return p.Project == project })
}

// PortsFrom yields the ports whose ID is first or sorts after it, by ID.
//
//go:noinline
func (v *View) PortsFrom(first PortID) iter.Seq[*Port] {
	return func(yield func(*Port) bool) {
		tablesOf(v).ports.Ascend(first, func(_ PortID, p *Port) bool { return yield(p) })
	}
}
