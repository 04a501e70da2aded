package compute

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// outsideOf returns the external network to which a router of the project connects a network, or "".
func (o *order) outsideOf(id cluster.NetworkID) cluster.NetworkID {
	project := o.Caller.ProjectID()
	for r := range o.View.RoutersOn(id) {
		n, ok := o.View.Network(r.Gateway.Network)
		if ok && r.Project == project && (o.View.IsExternalFor(project, n) || o.Caller.Sees(n.Project)) {
			return n.ID
		}
	}
	return ""
}

// chooseFloatingNIC gives the floating IP to the first NIC on a network that has a way to the outside.
func (o *order) chooseFloatingNIC() error {
	if !o.floating {
		return nil
	}
	for i, n := range o.nics {
		if p, ok := o.View.Port(n.existing); ok {
			o.nics[i].outside = o.outsideOf(p.Network)
		} else {
			o.nics[i].outside = o.outsideOf(n.network.ID)
		}
		if o.nics[i].outside != "" {
			return nil
		}
	}
	return bad("A floating IP needs a network that a router of the project connects to an external one.")
}

// floatingIPs returns the floating IP of a new server that has these ports, if it gets one.
func (o *order) floatingIPs(ports []cluster.NewPort) []cluster.PutFloatingIP {
	at := slices.IndexFunc(o.nics, func(n nic) bool { return n.outside != "" })
	if at < 0 {
		return nil
	}
	target := cmp.Or(ports[at].New, &cluster.Port{ID: ports[at].Existing}).ID
	return []cluster.PutFloatingIP{{MAC: osapi.RandomMAC(), FloatingIP: cluster.FloatingIP{
		ID: cluster.FloatingIPID(rest.NewUUID()), Project: o.Caller.ProjectID(), Network: o.nics[at].outside,
		Port: cluster.PortID(rest.NewUUID()), Target: target,
	}}}
}
