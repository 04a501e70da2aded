package restore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates a saved project's floating IPs and port forwardings.

// allocateFloatingIP returns the floating IP that stands for a saved one. A new one has the saved address if that is free.
func (r *projectRestore) allocateFloatingIP(saved *cluster.FloatingIP) (*cluster.FloatingIP, error) {
	id, exists := r.floatingIPID(saved.ID)
	if !exists {
		external, ok := r.externalNetwork(saved.Network)
		if !ok {
			return nil, errNoExternalNetwork
		}
		identity := newPortIdentity()
		op := &cluster.PutFloatingIP{MAC: identity.MAC, FloatingIP: cluster.FloatingIP{
			ID: id, Project: r.project, Description: saved.Description, Tags: saved.Tags, Network: external.ID, Port: identity.ID,
			DNSName: saved.DNSName,
		}}
		op.FloatingIP.Address = r.freeAddress(external, saved.Address)
		if err := r.do(op); err != nil {
			return nil, err
		}
		r.allocated[id] = true
	}
	f, _ := r.view.FloatingIP(id)
	return f, nil
}

// ensureFloatingIP creates a floating IP, and points it at the ports that stand for its targets.
func (r *projectRestore) ensureFloatingIP(saved *cluster.FloatingIP) error {
	f, err := r.allocateFloatingIP(saved)
	if err != nil {
		return err
	}
	id := f.ID
	if f.Address != saved.Address {
		note := r.note // A network with another range is a matter of course.
		if n, ok := r.view.Network(f.Network); ok && len((&Planner{View: r.view}).addresses(n, []cluster.SavedAddress{{Address: saved.Address}}, false)) > 0 {
			note = r.loseAddress
		}
		note("The floating IP %s is now %s.", saved.Address, f.Address)
	}
	it := named("floating IP", saved.Address, id)
	// Somebody may have closed the path to a server that was here before. That server's first floating IP is a new one.
	adds := func(target, savedTarget cluster.PortID, part string) bool {
		isOriginal := !r.keepsIDs && target == savedTarget
		if r.used[string(target)] && !r.isImport() && !r.unequal[it.id] && (isOriginal || !r.allocated[id]) {
			r.leave(it, "lacks "+part)
			return false
		}
		return !r.unequal[it.id]
	}
	if target, ok := r.ports[saved.Target]; ok && f.Target == "" && adds(target, saved.Target, "its association with "+cmp.Or(saved.FixedAddress, string(target))) {
		next := *f
		next.Target, next.FixedAddress = target, saved.FixedAddress
		return r.do(&cluster.PutFloatingIP{FloatingIP: next})
	}
	for _, x := range saved.Forwardings {
		target, ok := r.ports[x.Target]
		if !ok || slices.ContainsFunc(f.Forwardings, func(o cluster.PortForwarding) bool { return o.Protocol == x.Protocol && o.External == x.External }) ||
			!adds(target, x.Target, fmt.Sprintf("the forwarding from the %s port %d", x.Protocol, x.External.First)) {
			continue
		}
		x.ID, x.Target = r.partID(x.ID), target
		if err := r.do(&cluster.PutPortForwarding{FloatingIP: id, Forwarding: x}); err != nil {
			return err
		}
	}
	return nil
}
