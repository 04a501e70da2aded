package restore

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// NIC is a network interface that is asked for: a new port on Network, or the existing Port.
type NIC struct {
	Network string // an ID or a name
	Port    string // an ID
}

// ports returns the ports of a new server. An interface that is asked for takes what it can from the
// saved port in the same position.
func (p *Planner) ports(saved []cluster.SavedPort, changes *ServerChanges) ([]cluster.NewPort, error) {
	if changes.ports != nil {
		return changes.ports, nil
	}
	nics := changes.Networks
	if nics == nil {
		nics = make([]NIC, len(saved))
	}
	var ports []cluster.NewPort
	for i, nic := range nics {
		was := &cluster.SavedPort{PortSecurity: true, SecurityGroups: []cluster.SavedReference{{Name: cluster.DefaultGroup}}}
		if i < len(saved) {
			was = p.followNIC(&saved[i], nic)
		}
		port, err := p.port(nic, was, changes.SecurityGroups)
		if err != nil {
			return nil, err
		}
		port.Tag = was.DeviceTag
		ports = append(ports, port)
	}
	return ports, nil
}

// followNIC returns a saved port as it is now if its server has left a network that the project can no
// longer use, and otherwise as it was.
func (p *Planner) followNIC(was *cluster.SavedPort, asked NIC) *cluster.SavedPort {
	n, exists := p.View.Network(cluster.NetworkID(was.Network.ID))
	if p.Backup.Saved == nil || asked != (NIC{}) || exists && p.View.MayUseNetwork(p.Project, n) {
		return was
	}
	if in, ok := p.View.Instance(cluster.InstanceID(p.Backup.Source.ID)); ok && in.Project == p.Project {
		if now, ok := p.View.DescribeNIC(in, was.MAC); ok {
			return &now
		}
	}
	return was
}

func (p *Planner) port(nic NIC, was *cluster.SavedPort, groups []string) (cluster.NewPort, error) {
	if p.limits != nil && nic == (NIC{}) {
		return p.limits.limitedPort(*was, groups)
	}
	id, _ := rest.CanonicalUUID(cmp.Or(nic.Port, string(was.ID)))
	existing, ok := p.View.Port(cluster.PortID(id))
	ok = ok && existing.Project == p.Project
	switch {
	case nic.Port != "" && !ok:
		return cluster.NewPort{}, bad("Port id %.64s could not be found.", nic.Port)
	// A port that has outlived the saved server still has its addresses and its floating IP.
	case nic.Port != "", ok && !p.Clone && nic.Network == "" && groups == nil && existing.Device == "":
		n, _ := p.View.Network(existing.Network)
		return cluster.NewPort{Existing: existing.ID}, p.checkExternal(n)
	}
	n, err := p.network(nic.Network, was.Network)
	if err != nil {
		return cluster.NewPort{}, err
	}
	port := &cluster.Port{
		ID: cluster.PortID(rest.NewUUID()), Project: p.Project, Network: n.ID, Name: was.Name, MAC: osapi.RandomMAC(), Model: was.Model,
		PortSecurity: n.PortSecurity, Down: was.Down, DHCPOptions: was.DHCPOptions, QoSPolicy: p.qosPolicy(was),
	}
	if !p.Clone { // Tools find their ports by these, and must not take a clone's for one.
		port.Description, port.Tags = was.Description, was.Tags
	}
	// Only a network's owner may choose addresses. Others get back what they had on that network.
	owns := p.privileged() || n.Project == p.Project
	if !p.Clone && was.MAC != "" && (owns || string(n.ID) == was.Network.ID) {
		if !p.View.MACInUse(n.ID, was.MAC) {
			port.MAC = was.MAC
		}
		port.FixedIPs = p.addresses(n, was.Addresses, owns)
	}
	if owns && was.MAC != "" && (nic.Network == "" || string(n.ID) == was.Network.ID) {
		port.PortSecurity, port.AddressPairs = was.PortSecurity || n.EnforcesPortSecurity() && !p.privileged(), was.AddressPairs
	}
	return cluster.NewPort{New: port}, p.chooseGroups(port, was, groups)
}

// qosPolicy returns the policy that the saved port has now, or else the one that it had. The caller
// need not see it, because that is how an administrator imposes a limit.
func (p *Planner) qosPolicy(was *cluster.SavedPort) cluster.QoSPolicyID {
	id := was.QoSPolicy
	if original, ok := p.View.Port(was.ID); ok {
		id = original.QoSPolicy
	}
	if _, ok := p.View.QoSPolicy(id); !ok || p.View.IsTrialProject(p.Project) {
		return ""
	}
	return id
}

// network finds the network that is asked for, or else the saved one: by its ID, and then by its name
// among those of the project, and then among those that an administrator shared. Any member can share
// a network of any name with the project, so such a one is taken only if it is asked for.
func (p *Planner) network(asked string, saved cluster.SavedReference) (*cluster.Network, error) {
	id, name := saved.ID, saved.Name
	if asked != "" {
		id, _ = rest.CanonicalUUID(asked)
		name = asked
	}
	anyOwner := p.Admin && (asked != "" || p.Project == p.Backup.Project)
	if n, ok := p.View.Network(cluster.NetworkID(id)); ok && (anyOwner || n.Project == p.Project || p.View.IsSharedWith(p.Project, n)) {
		return n, p.checkNetwork(n)
	}
	var own, shared, offered []*cluster.Network
	for n := range p.View.Networks() {
		switch {
		case name == "" || n.Name != name:
		case n.Project == p.Project:
			own = append(own, n)
		case p.View.IsSharedByAdmin(p.Project, n):
			shared = append(shared, n)
		case asked != "" && p.View.IsSharedWith(p.Project, n):
			offered = append(offered, n)
		}
	}
	if len(own) == 0 {
		own = append(shared, offered...)
	}
	switch {
	case len(own) == 1:
		return own[0], p.checkNetwork(own[0])
	case len(own) > 1:
		return nil, cluster.Errorf(cluster.Conflict, "Several networks are named %.64q. Give the restore the ID of one.", name)
	case asked != "":
		return nil, bad("Network %.64s could not be found.", asked)
	}
	return nil, bad("The server was on the network %.64q, which the project does not have. Create a network with that name, "+
		"or give the restore other networks.", cmp.Or(name, id))
}

func (p *Planner) checkNetwork(n *cluster.Network) error {
	if n.Unmanaged {
		return p.checkExternal(n)
	}
	for range p.View.SubnetsOf(n.ID) {
		return p.checkExternal(n)
	}
	return bad("Network %s requires a subnet in order to boot instances on.", n.ID)
}

func (p *Planner) checkExternal(n *cluster.Network) error {
	if n.External && !p.Admin && !p.View.IsSharedWith(p.Project, n) {
		return cluster.Errorf(cluster.Forbidden, "It is not allowed to create an interface on external network %s", n.ID)
	}
	return nil
}

// addresses asks for each saved address that is free, and for another of its subnet otherwise.
// Without anywhere, an address must also be one that the subnet would give out by itself.
func (p *Planner) addresses(n *cluster.Network, saved []cluster.SavedAddress, anywhere bool) []cluster.FixedIP {
	var fixed []cluster.FixedIP
	for _, was := range saved {
		address, err := netip.ParseAddr(was.Address)
		for s := range p.View.SubnetsOf(n.ID) {
			if cidr, _ := netip.ParsePrefix(s.CIDR); err != nil || !cidr.Contains(address) {
				continue
			}
			ip := cluster.FixedIP{Subnet: s.ID}
			_, taken := p.View.AddressTaken(s.ID, address.String())
			if !taken && !s.Autoconfigured() && (anywhere || inPools(s, address) && address.String() != s.Gateway) {
				ip.Address = address.String()
			} else {
				ip.Subnet = p.subnetLike(s)
			}
			fixed = append(fixed, ip)
		}
	}
	return fixed
}

// subnetLike returns s or, if s is full, another subnet of its network and IP version that is not.
func (p *Planner) subnetLike(s *cluster.Subnet) cluster.SubnetID {
	free := p.View.SubnetsWithFreeAddress(s.Network)
	if slices.ContainsFunc(free, func(o *cluster.Subnet) bool { return o.ID == s.ID }) {
		return s.ID
	}
	for _, o := range free {
		if !o.Autoconfigured() && strings.Contains(o.CIDR, ":") == strings.Contains(s.CIDR, ":") {
			return o.ID
		}
	}
	return s.ID
}

func inPools(s *cluster.Subnet, a netip.Addr) bool {
	return slices.ContainsFunc(s.Pools, func(pool cluster.AddressPool) bool {
		start, _ := netip.ParseAddr(pool.Start)
		end, _ := netip.ParseAddr(pool.End)
		return start.Compare(a) <= 0 && a.Compare(end) <= 0
	})
}

// chooseGroups gives a port the security groups that are asked for, or else the saved ones. A missing
// one is an error: without it the server would be open or closed in ways that nobody chose.
func (p *Planner) chooseGroups(port *cluster.Port, was *cluster.SavedPort, asked []string) error {
	wanted := was.SecurityGroups
	switch {
	case !port.PortSecurity, asked == nil && !was.PortSecurity:
		return nil
	case asked != nil:
		wanted = nil
		for _, ref := range asked {
			wanted = append(wanted, cluster.SavedReference{ID: ref, Name: ref})
		}
	}
	var ids []cluster.SecurityGroupID
	for _, ref := range wanted {
		id, err := p.securityGroup(ref)
		if err != nil {
			return err
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	port.SetSecurityGroups(ids)
	return nil
}

func (p *Planner) securityGroup(ref cluster.SavedReference) (cluster.SecurityGroupID, error) {
	if g, ok := p.View.UsableSecurityGroup(p.Project, cluster.SecurityGroupID(ref.ID)); ok {
		return g.ID, nil
	}
	// A template has no Saved, and a group that is asked for has the same text as its ID and its name.
	saved := p.Backup.Saved != nil && ref.ID != "" && ref.ID != ref.Name
	var found []cluster.SecurityGroupID
	for g := range p.View.SecurityGroupsOf(p.Project) {
		if saved && g.Name == ref.Name+" from "+p.Backup.Saved.ProjectName { // the copy that a move to this project made
			return g.ID, nil
		}
		if g.Name == ref.Name {
			found = append(found, g.ID)
		}
	}
	if len(found) != 1 {
		return "", bad("The project has %d security groups named %.64q, and the server needs exactly one. Create it, "+
			"or give the restore other security groups.", len(found), cmp.Or(ref.Name, ref.ID))
	}
	return found[0], nil
}

// onSameNetworks reports whether new ports are on the networks of the saved ones.
func onSameNetworks(ports []cluster.NewPort, saved []cluster.SavedPort) bool {
	return slices.EqualFunc(ports, saved, func(p cluster.NewPort, was cluster.SavedPort) bool {
		return p.Existing == was.ID || p.New != nil && string(p.New.Network) == was.Network.ID
	})
}
