package restore

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// savedPorts returns the ports of the servers that the project has at the other site, or that the activation names,
// by the ID of each server. Those of no server are under "".
func (p *standbyPass) savedPorts() map[string][]cluster.SavedPort {
	all := map[string][]cluster.SavedPort{"": slices.Clone(p.saved.Ports)}
	for _, b := range p.saved.Balancers {
		all[""] = append(all[""], b.Port)
	}
	ids := slices.Clone(p.standby.Activation.Servers)
	for _, s := range p.saved.Servers {
		ids = append(ids, cluster.InstanceID(s.ID))
	}
	for _, id := range ids {
		if m, ok := p.member(serverKey(string(id))); ok && m.Saved != nil && m.Saved.Server != nil {
			all[m.ID] = m.Saved.Server.Ports
		}
	}
	return all
}

// freePorts takes the ports from this site's former servers that the other site has given to something else, or whose
// addresses it has. Terraform does that when it replaces a server.
func (p *standbyPass) freePorts(r *projectRestore) {
	type address struct{ network, address string }
	owners, addresses := map[cluster.PortID][]string{}, map[address]bool{}
	for server, ports := range p.savedPorts() {
		for _, port := range ports {
			owners[port.ID], r.attached[port.ID] = append(owners[port.ID], server), true
			for _, a := range port.Addresses {
				addresses[address{port.Network.ID, a.Address}] = true
			}
		}
	}
	if r.scope < removesParts || !p.view.AllKnow(cluster.CommandSet20) {
		return
	}
	for _, port := range slices.Collect(p.view.PortsIn(p.project)) {
		in, ok := p.view.Instance(cluster.InstanceID(port.Device))
		if !ok || in.RunsHere() || slices.Contains(owners[port.ID], port.Device) {
			continue
		}
		if r.attached[port.ID] || slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool { return addresses[address{string(port.Network), ip.Address}] }) {
			name := cmp.Or(port.Name, string(port.ID))
			err := r.do(&cluster.FreeStandbyPort{Standby: p.standby.ID, Port: port.ID})
			if err == nil && !r.attached[port.ID] {
				err = r.do(&cluster.DeletePort{ID: port.ID})
			}
			r.fail("port", name, err)
			r.note("The server %s loses the port %s, because the other site uses that or its address otherwise.", in.Spec.Name, name)
		}
	}
}
