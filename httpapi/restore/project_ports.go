package restore

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates and changes a saved project's ports.

// remap makes a saved port name the networks and groups that stand for its own. The Planner looks the
// others up by their names.
func (r *projectRestore) remap(p *cluster.SavedPort) {
	if n, ok := r.mapped(p.Network); ok {
		p.Network.ID = string(n.ID)
	} else if id, exists := r.networkID(cluster.NetworkID(p.Network.ID)); exists {
		p.Network.ID = string(id)
	}
	var groups []cluster.SavedReference
	for _, g := range p.SecurityGroups {
		if id, exists := r.groupID(cluster.SecurityGroupID(g.ID)); exists {
			g.ID = string(id)
		}
		groups = append(groups, g)
	}
	p.SecurityGroups = groups
}

func (r *projectRestore) ensurePorts() {
	for _, p := range r.saved.Ports {
		r.fail("port", cmp.Or(p.Name, string(p.ID)), r.ensurePort(p))
	}
}

// ensurePort creates or changes a port that no device had, such as one that holds a virtual address.
func (r *projectRestore) ensurePort(saved cluster.SavedPort) (err error) {
	id, exists := r.portID(saved.ID)
	r.remap(&saved)
	if r.ports[saved.ID] = id; exists {
		if old, _ := r.view.Port(id); old.Device == "" || old.DeviceOwner == cluster.OwnerSubport {
			return r.changePort(old, &saved)
		}
		return nil
	}
	var port cluster.NewPort
	if r.limited {
		port.New, err = r.standbyPort(saved)
	} else {
		port, err = (&Planner{View: r.view, Backup: &cluster.Backup{}, Project: r.project, Admin: true}).port(NIC{}, &saved, nil)
	}
	if err != nil {
		return err
	}
	port.New.ID, port.New.DNSName = id, saved.DNSName
	err = r.do(&cluster.PutPort{Port: *port.New, Bare: len(saved.Addresses) == 0})
	r.noteAddresses("port "+cmp.Or(saved.Name, string(saved.ID)), id, saved)
	return err
}

// changePort gives a port the settings of a saved one that was remapped.
func (r *projectRestore) changePort(old *cluster.Port, saved *cluster.SavedPort) error {
	if r.scope < changesSettings {
		return nil
	}
	next, err := r.withSettings(old, saved)
	if err == nil {
		change(r, named("port", saved.Name, old.ID), (*cluster.View).Port, next, &cluster.PutPort{Port: *next})
	}
	return err
}

// withSettings returns a port with the settings of a saved one that was remapped. On the project's own networks, it
// also has the saved addresses if all of them are free.
func (r *projectRestore) withSettings(old *cluster.Port, saved *cluster.SavedPort) (*cluster.Port, error) {
	port := old.Clone()
	port.Name, port.Down, port.Description, port.Tags, port.DHCPOptions = saved.Name, saved.Down, saved.Description, saved.Tags, saved.DHCPOptions
	port.DNSName = saved.DNSName
	if n, _ := r.view.Network(port.Network); n.Project == r.project {
		var fixed []cluster.FixedIP
		for _, a := range saved.Addresses {
			if i := slices.IndexFunc(old.FixedIPs, func(ip cluster.FixedIP) bool { return ip.Address == a.Address }); i >= 0 {
				fixed = append(fixed, old.FixedIPs[i])
			} else {
				fixed = append(fixed, (&Planner{View: r.view}).addresses(n, []cluster.SavedAddress{a}, true)...)
			}
		}
		if len(fixed) == len(saved.Addresses) && !slices.ContainsFunc(fixed, func(ip cluster.FixedIP) bool { return ip.Address == "" }) {
			port.FixedIPs = fixed
		}
	}
	r.takeFilters(port, saved)
	return port, r.takeGroups(port, old, saved)
}

// takeGroups gives a changed port the groups of a saved one. It keeps its own if it may not lose its port security.
func (r *projectRestore) takeGroups(port, old *cluster.Port, saved *cluster.SavedPort) error {
	port.SetSecurityGroups(nil)
	err := (&Planner{View: r.view, Backup: &cluster.Backup{}, Project: r.project}).chooseGroups(port, saved, nil)
	if port.PortSecurity == old.PortSecurity && (!saved.PortSecurity || slices.Equal(port.SecurityGroups(), old.SecurityGroups())) {
		port.Groups, port.NoGroups = old.Groups, old.NoGroups
	}
	return err
}
