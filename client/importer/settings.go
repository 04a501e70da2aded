package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
)

// This file keeps what a server of another OpenStack cloud has besides its hardware.

// serverSettings is that part of a server. It is empty for the machines of other sources.
type serverSettings struct {
	description string
	tags        []string
	metadata    map[string]string
	key         *cluster.KeyPair
	serverGroup *novaGroup
	ports       []neutronPort            // of its NICs
	groups      map[string]*neutronGroup // by ID: those of its ports, and those that their rules name

	// The plan sets these.
	newKey        bool
	serverGroupID string // empty while it does not exist here
}

// describeSettings reads the server's settings, and names those that no import keeps.
func (s *cloudMachine) describeSettings(ctx context.Context, groups []novaGroup) error {
	m, own := s.machine, &s.settings
	own.description, own.metadata, own.groups = s.details.Description, maps.Clone(s.server.Metadata), map[string]*neutronGroup{}
	for _, key := range slices.Sorted(maps.Keys(own.metadata)) {
		if cluster.IsLiveLimit(key) { // The API would refuse it.
			m.Warn("Its metadata item %s is not kept, because it limits nothing. See `kilonova server set --limit`.", key)
			delete(own.metadata, key)
		}
	}
	if s.server.Tags != nil {
		own.tags = *s.server.Tags
	}
	if i := slices.IndexFunc(groups, func(g novaGroup) bool { return slices.Contains(g.Members, s.server.ID) }); i >= 0 {
		own.serverGroup = &groups[i]
	}
	if own.key = s.key; own.key == nil && s.server.KeyName != "" {
		m.Warn("Its key pair %s is not kept, because the source does not give it out. The guest keeps its authorized keys.", s.server.KeyName)
	}
	m.Warn("It gets a new ID, and loses any user data. `kilonova import project` keeps both.")
	if s.details.Locked {
		m.Warn("Its lock is not kept.")
	}
	for i, port := range own.ports {
		floating, err := readList[neutronFloatingIP](ctx, s.Network(), "floatingips", "floatingips", url.Values{"port_id": {port.ID}})
		if err != nil && !client.IsMissing(err) { // A cloud without routers has none.
			return err
		}
		for _, f := range floating {
			m.Warn("The floating IP %s of NIC %d is not kept.", f.Address, i+1)
		}
		if lost := port.extras(); len(lost) > 0 {
			m.Warn("NIC %d does not keep these: %s.", i+1, strings.Join(lost, ", "))
		}
		for _, id := range port.Groups {
			if err := s.addGroup(ctx, id); err != nil {
				return err
			}
		}
	}
	return nil
}

// chosen returns the sorted names whose condition holds.
func chosen(names map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return !names[name] })
}

func (p *neutronPort) extras() []string {
	return chosen(map[string]bool{
		"allowed address pairs": len(p.Pairs) > 0, "DHCP options": len(p.Options) > 0, "QoS policy": p.QoSPolicy != "", "trunk": p.Trunk != nil,
		"tags": len(p.Tags) > 0, "name": p.Name != "", "DNS name": p.DNSName != "", "vNIC type": cmp.Or(p.VNICType, "normal") != "normal",
	})
}

// addGroup reads a security group, and those that its rules name.
func (s *cloudMachine) addGroup(ctx context.Context, id string) error {
	if _, known := s.settings.groups[id]; known || id == "" {
		return nil
	}
	g, err := s.readGroup(ctx, id)
	if err != nil {
		return err
	}
	s.settings.groups[id] = g
	for _, rule := range g.Rules {
		if err := s.addGroup(ctx, rule.RemoteGroupID); err != nil {
			return err
		}
	}
	return nil
}

// keepsGroups reports whether the ports get the security groups that they had at the source.
func (b *Batch) keepsGroups(p *importPlan) bool {
	return len(p.settings.ports) > 0 && len(b.groups) == 0 && !b.options.NoPortSecurity
}

// planSettings finds what this project already has of each server's key pair and groups.
func (b *Batch) planSettings(ctx context.Context) error {
	for _, p := range b.pending() {
		if err := cmp.Or(b.planKey(ctx, p), b.findServerGroup(ctx, p), b.planGroups(ctx, p)); err != nil {
			return err
		}
		if s := &p.settings; len(s.tags)+len(s.metadata) > 0 {
			p.Kept = append(p.Kept, fmt.Sprintf("It keeps its tags (%d) and metadata items (%d).", len(s.tags), len(s.metadata)))
		}
		if g := p.settings.serverGroup; g != nil {
			p.Kept = append(p.Kept, fmt.Sprintf("It joins the server group %s, which is created if it is missing.", g.Name))
		}
	}
	return nil
}

func (b *Batch) planKey(ctx context.Context, p *importPlan) error {
	s := &p.settings
	if s.key == nil || b.options.KeyName != "" {
		s.key = nil
		return nil
	}
	here, err := readKeyPair(ctx, b.Cloud, "", s.key.Name)
	if s.newKey = here == nil; here != nil && strings.TrimSpace(here.PublicKey) != strings.TrimSpace(s.key.PublicKey) {
		p.Warn("Its key pair %s is not kept, because yours of that name has another key. See --key-name.", s.key.Name)
		s.key = nil
	} else {
		p.Kept = append(p.Kept, fmt.Sprintf("It keeps the key pair %s.", s.key.Name))
	}
	return err
}

func (b *Batch) findServerGroup(ctx context.Context, p *importPlan) error {
	s := &p.settings
	if s.serverGroup == nil {
		return nil
	}
	all, err := serverGroups(ctx, b.Compute(), "")
	for _, g := range all {
		if g.Name == s.serverGroup.Name && g.policy() == s.serverGroup.policy() {
			s.serverGroupID = g.ID
		}
	}
	return err
}

func (b *Batch) ownGroups(ctx context.Context, name string) ([]neutronGroup, error) {
	return readList[neutronGroup](ctx, b.Network(), "security-groups", "security_groups", url.Values{"name": {name}, "project_id": {b.ProjectID()}})
}

// planGroups tells which security groups are created, and which of this project stand for the source's.
func (b *Batch) planGroups(ctx context.Context, p *importPlan) error {
	if !b.keepsGroups(p) {
		return nil
	}
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(p.settings.groups)) {
		g := p.settings.groups[id]
		switch here, err := b.ownGroups(ctx, g.label()); {
		case err != nil:
			return err
		case len(here) > 1 || seen[g.label()]:
			p.Refuse("Several security groups are named %s. Rename one, or give --security-group.", g.label())
		case len(here) == 1:
			p.Warn("This project's security group %s stands for the source's, and keeps its own rules.", g.label())
		default:
			p.Kept = append(p.Kept, fmt.Sprintf("The security group %s is created with its rules.", g.label()))
			for _, rule := range g.Rules {
				if rule.RemoteAddressGroupID != "" {
					p.Warn("The rule %s of the security group %s is not kept, because it names an address group.", rule.ID, g.label())
				}
			}
		}
		seen[g.label()] = true
	}
	return nil
}

// keepPort decides what a NIC without --ip keeps of its port on the network n.
func (b *Batch) keepPort(ctx context.Context, p *importPlan, i int, n neutronNetwork, nic *importNIC) error {
	if i >= len(p.settings.ports) {
		return nil
	}
	port, mayChoose := p.settings.ports[i], b.IsAdmin() || n.Project == b.ProjectID()
	nic.filtered = n.filtered()
	if b.keepsGroups(p) && port.filtered() != nic.filtered {
		if mayChoose && !n.Unmanaged {
			nic.filtered, nic.ownFilter = port.filtered(), true
		} else {
			p.Warn("NIC %d gets the port security of the network %s, which differs from its own.", i+1, n.Name)
		}
	}
	if len(nic.addresses) > 0 || n.Unmanaged {
		return nil
	}
	ranges, err := readList[neutronSubnet](ctx, b.Network(), "subnets", "subnets", url.Values{"network_id": {n.ID}})
	if err != nil {
		return err
	}
	for _, fixed := range port.Addresses {
		address, _ := netip.ParseAddr(fixed.Address)
		at := slices.IndexFunc(ranges, func(s neutronSubnet) bool {
			cidr, _ := netip.ParsePrefix(s.CIDR)
			return cidr.Contains(address)
		})
		users, err := b.listPorts(ctx, url.Values{"network_id": {n.ID}, "fixed_ips": {"ip_address=" + fixed.Address}})
		if err != nil {
			return err
		}
		why := ""
		switch {
		case at < 0:
			why = "no subnet of " + n.Name + " has it"
		case slices.Contains([]cluster.IPv6Mode{"slaac", "dhcpv6-stateless"}, ranges[at].AddressMode):
			continue // It follows from the MAC address.
		case !mayChoose:
			why = "only the owner of " + n.Name + " may choose one"
		case ranges[at].Gateway == fixed.Address || b.claimed[n.ID+fixed.Address] ||
			slices.ContainsFunc(users, func(u neutronPort) bool { return u.Description != p.portDescription(i) || u.Device != "" }):
			why = "it is in use"
		default:
			nic.addresses, b.claimed[n.ID+fixed.Address] = append(nic.addresses, fixed.Address), true
			continue
		}
		p.Warn("NIC %d does not keep the address %s, because %s.", i+1, fixed.Address, why)
	}
	return nil
}

// createSettings creates the key pair and the groups that are missing, and gives the NICs their groups.
func (b *Batch) createSettings(ctx context.Context, p *importPlan) error {
	s, compute := &p.settings, b.Compute()
	if s.key != nil && s.newKey {
		here, err := readKeyPair(ctx, b.Cloud, "", s.key.Name) // An earlier server of the batch may have brought it.
		if err == nil && here == nil {
			key := attributes{"name": s.key.Name, "type": s.key.Type, "public_key": s.key.PublicKey}
			err = b.Compute().At("2.92").Call(ctx, http.MethodPost, "os-keypairs", attributes{"keypair": key}, "", nil)
		} else if err == nil && strings.TrimSpace(here.PublicKey) != strings.TrimSpace(s.key.PublicKey) {
			err = errors.New("another server has brought a different key of that name")
		}
		s.newKey = false
		if err != nil {
			return client.Doing("create the key pair "+s.key.Name, err)
		}
	}
	if err := b.findServerGroup(ctx, p); err != nil {
		return err
	} else if g := s.serverGroup; g != nil && s.serverGroupID == "" {
		group, made := attributes{"name": g.Name, "policy": g.policy()}, novaGroup{}
		if g.Rules.MaxPerHost != "" {
			group["rules"] = g.Rules
		}
		if err := compute.Call(ctx, http.MethodPost, "os-server-groups", attributes{"server_group": group}, "server_group", &made); err != nil {
			return client.Doing("create the server group "+g.Name, err)
		}
		s.serverGroupID = made.ID
	}
	if !b.keepsGroups(p) {
		return nil
	}
	ids := map[string]string{}
	for i, port := range s.ports {
		p.nics[i].groups = []string{}
		for _, id := range port.Groups {
			if err := b.createGroup(ctx, s, id, ids); err != nil {
				return client.Doing("create the security group "+s.groups[id].label(), err)
			}
			p.nics[i].groups = append(p.nics[i].groups, ids[id])
		}
	}
	return nil
}

// createGroup adds to ids what stands for a security group of the source. A new group gets its name
// last, so that a later run does not take an unfinished one for complete.
func (b *Batch) createGroup(ctx context.Context, s *serverSettings, id string, ids map[string]string) error {
	if id == "" || ids[id] != "" {
		return nil
	}
	g, network, draft := s.groups[id], b.Network(), "kilonova-import-"+id
	here, err := b.ownGroups(ctx, g.label())
	if err == nil && len(here) > 0 {
		ids[id] = here[0].ID
		return nil
	} else if err == nil {
		here, err = b.ownGroups(ctx, draft)
	}
	if err == nil && len(here) == 0 {
		here = make([]neutronGroup, 1)
		group := attributes{"name": draft, "description": g.Description, "stateful": g.Stateful == nil || *g.Stateful}
		err = network.Call(ctx, http.MethodPost, "security-groups", attributes{"security_group": group}, "security_group", &here[0])
	}
	if err != nil {
		return err
	}
	ids[id] = here[0].ID
	for _, rule := range here[0].Rules { // A new group lets everything out.
		if err := network.Delete(ctx, "security-group-rules", rule.ID); err != nil {
			return err
		}
	}
	for _, r := range g.Rules {
		if r.RemoteAddressGroupID != "" {
			continue
		} else if err := b.createGroup(ctx, s, r.RemoteGroupID, ids); err != nil {
			return err
		}
		rule := attributes{
			"security_group_id": ids[id], "direction": r.Direction, "ethertype": r.EtherType, "protocol": r.Protocol, "description": r.Description,
			"port_range_min": r.PortRangeMin, "port_range_max": r.PortRangeMax, "remote_ip_prefix": r.RemoteIPPrefix, "remote_group_id": ids[r.RemoteGroupID],
		}
		maps.DeleteFunc(rule, func(_ string, value any) bool { return value == "" })
		if err := network.Call(ctx, http.MethodPost, "security-group-rules", attributes{"security_group_rule": rule}, "", nil); err != nil {
			return err
		}
	}
	if len(g.Tags) > 0 {
		if err := network.Call(ctx, http.MethodPut, "security-groups/"+ids[id]+"/tags", attributes{"tags": g.Tags}, "", nil); err != nil {
			return err
		}
	}
	return network.Call(ctx, http.MethodPut, "security-groups/"+ids[id], attributes{"security_group": attributes{"name": g.label()}}, "", nil)
}

// addTo adds the settings to the request for a server, without what does not exist here yet.
func (s *serverSettings) addTo(request attributes) {
	server := request["server"].(attributes)
	if s.description != "" {
		server["description"] = s.description
	}
	if len(s.tags) > 0 {
		server["tags"] = s.tags
	}
	if s.key != nil && !s.newKey {
		server["key_name"] = s.key.Name
	}
	if s.serverGroupID != "" {
		request["os:scheduler_hints"] = attributes{"group": s.serverGroupID}
	}
}
