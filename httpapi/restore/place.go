package restore

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// InPlaceOf returns the command that restores the backup as a new server with the addresses of a lost
// one. An empty ID means the saved server. missed are the saved floating IPs that it cannot get back.
func (p *Planner) InPlaceOf(id cluster.InstanceID, changes ServerChanges) (op *cluster.TakeServerPlace, missed []string, err error) {
	op = &cluster.TakeServerPlace{Lost: cmp.Or(id, p.successor())}
	lost, exists := p.View.Instance(op.Lost)
	if exists && lost.Project != p.Project || !exists && id != "" {
		return nil, nil, cluster.Errorf(cluster.NotFound, "Server %.64s could not be found in the backup's project.", op.Lost)
	}
	if exists && lost.Wanted != cluster.WantDeleted {
		changes.lost = lost
	}
	if exists && len(lost.Ports) > 0 {
		changes.Name = cmp.Or(changes.Name, lost.Spec.Name)
		for _, id := range lost.Ports {
			port, _ := p.View.Port(id)
			changes.ports = append(changes.ports, cluster.NewPort{Existing: id, Tag: port.DeviceTag})
		}
	}
	created, err := p.ToNewServer(changes)
	if err != nil {
		return nil, nil, err
	}
	op.New = *created
	op.New.Server.Hostname = p.Backup.Saved.Server.Spec.Hostname
	if changes.ports == nil {
		missed, err = p.reclaimAddresses(op)
	}
	return op, missed, err
}

// successor returns the saved server, or the one that has taken its place before.
func (p *Planner) successor() cluster.InstanceID {
	saved := p.Backup.Saved.Server
	hasSavedMAC := func(id cluster.PortID) bool {
		port, ok := p.View.Port(id)
		return ok && slices.ContainsFunc(saved.Ports, func(was cluster.SavedPort) bool {
			_, exists := p.View.Network(cluster.NetworkID(was.Network.ID)) // A copy on another network may have the MAC too.
			return was.MAC == port.MAC && (!exists || was.Network.ID == string(port.Network))
		})
	}
	for in := range p.View.InstancesOf(p.Project, nil) {
		if in.RestoredFrom != "" && slices.ContainsFunc(in.Ports, hasSavedMAC) {
			return in.ID
		}
	}
	return saved.ID
}

// reclaimAddresses checks that the new ports have the saved addresses, and adds their floating IPs.
func (p *Planner) reclaimAddresses(op *cluster.TakeServerPlace) (missed []string, err error) {
	op.FloatingIPs = map[cluster.PortID][]cluster.SavedFloatingIP{}
	for i, was := range p.Backup.Saved.Server.Ports {
		port := op.New.Server.Ports[i].New
		if port == nil {
			port, _ = p.View.Port(op.New.Server.Ports[i].Existing)
		} else {
			port.DNSName = was.DNSName
		}
		if address := p.lackedAddress(port, &was); address != "" {
			return nil, cluster.Errorf(cluster.Conflict, "The saved address %s is in use or no longer available. Free it, name "+
				"the server that has it as the lost one, or restore the backup with new addresses.", address)
		}
		for _, saved := range was.FloatingIPs {
			switch f, ok := p.View.FloatingIP(saved.ID); {
			case ok && f.Target == port.ID:
			case ok && f.Project == p.Project && f.Target == "" && len(f.Forwardings) == 0:
				op.FloatingIPs[port.ID] = append(op.FloatingIPs[port.ID], saved)
			default:
				missed = append(missed, saved.Address)
			}
		}
	}
	return missed, nil
}

// lackedAddress returns a saved IP or MAC address that a port does not get, or "".
func (p *Planner) lackedAddress(port *cluster.Port, was *cluster.SavedPort) string {
	for _, a := range was.Addresses {
		if !slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool {
			s, ok := p.View.Subnet(ip.Subnet)
			return ip.Address == a.Address || ok && s.Autoconfigured() && s.CIDR == a.CIDR // It follows from the MAC.
		}) {
			return a.Address
		}
	}
	if port.MAC != was.MAC {
		return was.MAC
	}
	return ""
}
