package restore

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates a saved project's load balancers, for restores, standbys and imports.

var errBalancerNotPrivate = bad("It is not on a private network of the project, so its address could answer in two places.")

// ensureBalancers creates or changes the saved load balancers, and notes those that no restore brings.
func (r *projectRestore) ensureBalancers() {
	described := map[string]bool{}
	for _, saved := range r.saved.Balancers {
		b := &saved.Balancer
		described[string(b.ID)] = true
		if err := r.ensureBalancer(saved); errors.Is(err, errBalancerNotPrivate) {
			r.note("The load balancer %s was not created. %v", cmp.Or(b.Name, string(b.ID)), err)
		} else {
			r.fail("load balancer", cmp.Or(b.Name, string(b.ID)), err)
		}
	}
	for _, b := range r.saved.LoadBalancers {
		if _, exists := r.balancerID(cluster.LoadBalancerID(b.ID)); !exists && !described[b.ID] {
			r.note("The load balancer %s is not part of a backup, because it terminates TLS or a site ran version 0.6.0.", cmp.Or(b.Name, b.ID))
		}
	}
}

func (r *projectRestore) balancerID(saved cluster.LoadBalancerID) (cluster.LoadBalancerID, bool) {
	return idOf(&r.builder, saved, r.view.LoadBalancer, func(b *cluster.LoadBalancer) cluster.ProjectID { return b.Project })
}

// ensureBalancer creates a load balancer on one of the project's own private networks.
func (r *projectRestore) ensureBalancer(saved cluster.SavedBalancer) error {
	was := &saved.Balancer
	id, exists := r.balancerID(was.ID)
	if here, _ := r.view.LoadBalancer(id); exists && here.Project == r.project {
		r.ports[was.Port] = here.Port
		return r.changeBalancer(here, saved)
	}
	b := &cluster.LoadBalancer{
		ID: id, Project: r.project, BalancerAttributes: was.BalancerAttributes, Provider: was.Provider, Address: was.Address, KeepPort: was.KeepPort,
	}
	b.Network, _ = r.networkID(was.Network)
	b.Subnet, _ = r.subnetID(was.Subnet)
	n, ok := r.view.Network(b.Network)
	if _, mapped := r.mapped(saved.Port.Network); !ok || mapped || n.Project != r.project || n.Type != cluster.NetworkVXLAN {
		return errBalancerNotPrivate
	} else if was.TerminatesTLS() {
		return bad("It terminates TLS, and its certificates are not copied.")
	}
	if f, ok := r.view.BalancerFlavor(was.Flavor); ok && !f.Disabled {
		b.Flavor = f.ID
	} else if was.Flavor != "" {
		r.note("The load balancer %s loses its flavor, which this cluster does not offer.", cmp.Or(b.Name, string(was.ID)))
	}
	b.BalancerParts = r.balancerParts(was, b)
	op := &cluster.CreateLoadBalancer{Balancer: *b}
	if err := r.chooseBalancerPort(op, saved.Port); err != nil {
		return err
	} else if err := r.do(op); err != nil {
		return err
	}
	r.ports[was.Port] = op.Balancer.Port
	return nil
}

// chooseBalancerPort creates the port that a user had supplied, or else describes the one that op creates.
func (r *projectRestore) chooseBalancerPort(op *cluster.CreateLoadBalancer, saved cluster.SavedPort) error {
	b := &op.Balancer
	b.Port, _ = r.portID(saved.ID)
	if b.KeepPort {
		return r.ensurePort(saved)
	}
	if op.MAC = saved.MAC; op.MAC == "" || r.view.MACInUse(b.Network, op.MAC) {
		op.MAC = newPortIdentity().MAC
	}
	r.remap(&saved)
	planner := &Planner{View: r.view, Backup: &cluster.Backup{}, Project: r.project}
	for _, ref := range saved.SecurityGroups {
		id, err := planner.securityGroup(ref)
		if err != nil {
			return err
		}
		op.Groups = append(op.Groups, id)
	}
	return nil
}

// balancerParts returns the parts of a saved load balancer as new ones, for the one that stands for it.
func (r *projectRestore) balancerParts(saved, here *cluster.LoadBalancer) cluster.BalancerParts {
	b := saved.Clone()
	var ids []*string
	for _, p := range b.All() {
		p.Revision, ids = 0, append(ids, &p.ID)
	}
	for i := range b.Listeners {
		ids = append(ids, &b.Listeners[i].Pool)
	}
	for i := range b.Monitors {
		ids = append(ids, &b.Monitors[i].Pool)
	}
	for i := range b.Policies {
		ids = append(ids, &b.Policies[i].Listener, &b.Policies[i].Pool)
	}
	for i := range b.Rules {
		ids = append(ids, &b.Rules[i].Policy)
	}
	for i := range b.Members {
		m := &b.Members[i]
		ids, m.Server = append(ids, &m.Pool), r.memberServer(m)
		if _, stays := r.view.Subnet(m.Subnet); stays && r.inPlace && here.ID == saved.ID {
			continue
		}
		m.Subnet, _ = r.subnetID(m.Subnet)
		if subnet, ok := r.view.Subnet(m.Subnet); !ok || subnet.Project != r.project {
			m.Subnet = ""
		} else if !r.connects(subnet.Network, here.Network) {
			r.note("The load balancer %s reaches its member %s only once a router connects their subnets.", cmp.Or(b.Name, string(b.ID)), m.Address)
		}
	}
	for _, id := range ids {
		if *id != "" && here.ID != saved.ID {
			*id = r.partID(*id)
		}
	}
	return b.BalancerParts
}

// memberServer returns the project's server that stands for a saved member's, if that has the member's address.
func (r *projectRestore) memberServer(m *cluster.BalancerMember) (server cluster.MemberServer) {
	if port, ok := r.view.Port(cmp.Or(r.ports[m.Server.Port], m.Server.Port)); ok && port.Project == r.project && port.Device != "" {
		server, _ = r.view.MemberServer(cluster.InstanceID(port.Device), m.Address)
	}
	return server
}

// connects reports whether two networks are the same, or share a router.
func (r *projectRestore) connects(a, b cluster.NetworkID) bool {
	return a == b || slices.ContainsFunc(slices.Collect(r.view.RoutersOn(a)), func(router *cluster.Router) bool {
		return slices.ContainsFunc(router.Interfaces, func(i cluster.RouterInterface) bool { return i.Network == b })
	})
}

// changeBalancer gives a load balancer its saved settings and parts.
func (r *projectRestore) changeBalancer(here *cluster.LoadBalancer, saved cluster.SavedBalancer) error {
	was, it := &saved.Balancer, named("load balancer", here.Name, here.ID)
	if r.scope < changesSettings || was.TerminatesTLS() {
		return nil
	}
	op := &cluster.ChangeLoadBalancer{ID: here.ID, Attributes: &was.BalancerAttributes, Put: r.balancerParts(was, here)}
	if here = r.linkMembers(here, op.Put.Members); here == nil {
		return nil
	}
	wanted, positions := map[string]*cluster.BalancerPart{}, map[string]int{}
	for _, p := range op.Put.All() {
		wanted[p.ID] = p
	}
	for _, p := range here.All() {
		if next, stays := wanted[p.ID]; stays {
			next.Revision = p.Revision
		} else if r.removes(it, "the part "+cmp.Or(p.Name, p.ID)) {
			op.Remove = append(op.Remove, p.ID)
		}
	}
	for i, p := range op.Put.Policies {
		positions[p.Listener]++
		op.Put.Policies[i].MoveTo = positions[p.Listener]
	}
	change(r, it, (*cluster.View).LoadBalancer, nil, op)
	old, ok := r.view.Port(here.Port)
	if r.remap(&saved.Port); !ok {
		return nil
	}
	port := old.Clone()
	err := r.takeGroups(port, old, &saved.Port)
	if err == nil {
		change(r, named("port", port.Name, port.ID), (*cluster.View).Port, port, &cluster.PutPort{Port: *port})
	}
	return err
}

// linkMembers ties the members of a load balancer to their servers, which a later run of a restore may have created.
// It returns the load balancer as it is then.
func (r *projectRestore) linkMembers(here *cluster.LoadBalancer, wanted []cluster.BalancerMember) *cluster.LoadBalancer {
	op := &cluster.ChangeLoadBalancer{ID: here.ID}
	for _, m := range here.Members {
		i := slices.IndexFunc(wanted, func(w cluster.BalancerMember) bool { return w.ID == m.ID && w.Address == m.Address })
		if i >= 0 && m.Server != wanted[i].Server && m.Server.ID == "" {
			m.Server = wanted[i].Server
			op.Put.Members = append(op.Put.Members, m)
		}
	}
	if len(op.Put.Members) > 0 {
		r.fail("load balancer", cmp.Or(here.Name, string(here.ID)), r.do(op))
	}
	here, _ = r.view.LoadBalancer(here.ID)
	return here
}
