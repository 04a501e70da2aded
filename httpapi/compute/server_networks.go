package compute

import (
	"encoding/json"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// nic is a network card that a new server gets: an existing port, or one to be made on a network.
type nic struct {
	existing cluster.PortID
	network  *cluster.Network
	fixed    []cluster.FixedIP
	tag      string // by which the guest finds it

	like *cluster.Port // the new port is a copy of this one, from a template

	outside cluster.NetworkID // the external network of its new floating IP, if it gets one
}

// chooseNetworks decides what the server is connected to.
func (o *order) chooseNetworks() error {
	var word string
	var list []nicRequest
	raw := o.want.Networks
	o.floating = bool(o.want.FloatingIP)
	switch {
	case len(raw) == 0 && o.template != nil:
		return o.connectLikeTemplate()
	case len(raw) == 0 || string(raw) == "null":
		word = "any"
	case raw[0] == '"':
		if err := json.Unmarshal(raw, &word); err != nil {
			return bad("Malformed request body")
		}
	default:
		if err := json.Unmarshal(raw, &list); err != nil {
			return bad("Malformed request body")
		}
		if len(list) == 0 {
			word = "any"
		}
	}
	switch word {
	case "none":
		return nil
	case "any", "auto":
		return o.onlyNetwork(word == "auto")
	}
	ports := map[string]bool{}
	for _, n := range list {
		if n.Port != "" && ports[n.Port] {
			return bad("Port %s is given twice.", n.Port)
		}
		ports[n.Port] = true
		if err := o.addNIC(n); err != nil {
			return err
		}
		o.nics[len(o.nics)-1].tag = n.Tag
	}
	return nil
}

// onlyNetwork connects to the one network that the project can use. Several are ambiguous. None is fine, unless one was
// asked for: then one is created. For a server with a floating IP, only networks with a way to the outside count.
func (o *order) onlyNetwork(must bool) error {
	var only *cluster.Network
	for n := range o.View.Networks() {
		usable := o.sharedWithCaller(n) || n.Project == o.Caller.ProjectID() && (!n.External || o.Caller.Admin())
		if !usable || must && !n.Unmanaged && !o.hasSubnet(n) || o.floating && o.outsideOf(n.ID) == "" {
			continue
		}
		if only != nil {
			return conflict("Multiple possible networks found, use a Network ID to be more specific.")
		}
		only = n
	}
	switch {
	case only != nil:
		return o.connect(only, "")
	case must:
		return o.allocateNetwork("")
	}
	return nil
}

func (c *call) sharedWithCaller(n *cluster.Network) bool {
	return c.View.IsSharedWith(c.Caller.ProjectID(), n)
}

func (o *order) hasSubnet(n *cluster.Network) bool {
	for range o.View.SubnetsOf(n.ID) {
		return true
	}
	return false
}

// addNIC adds one of the networks or ports that the client named.
func (o *order) addNIC(n nicRequest) error {
	switch {
	case n.Port != "" && n.FixedIP != "":
		return bad("Specified Fixed IP '%s' cannot be used with port '%s': the two cannot be specified together.", n.FixedIP, n.Port)
	case n.Private && n.Port+n.Network != "":
		return bad("kilonova:private cannot be used with a network or a port.")
	case n.Port != "":
		return o.usePort(n.Port)
	case n.Private:
		return o.allocateNetwork(n.FixedIP)
	case n.Network == "":
		return bad("Bad networks format: network uuid is not in proper format (None)")
	}
	id, _ := rest.CanonicalUUID(n.Network)
	network, ok := o.View.Network(cluster.NetworkID(id))
	if !ok || !o.sharedWithCaller(network) && !o.Caller.Sees(network.Project) {
		return bad("Network %s could not be found.", n.Network)
	}
	if err := o.inside(network.ID); err != nil {
		return err
	}
	return o.connect(network, n.FixedIP)
}

// inside refuses to put a server on an external network, unless that is shared. Only administrators may, also with a port that is there.
func (o *order) inside(id cluster.NetworkID) error {
	if n, ok := o.View.Network(id); ok && n.External && !o.sharedWithCaller(n) && !o.Caller.Admin() {
		return cluster.Errorf(cluster.Forbidden, "It is not allowed to create an interface on external network %s", id)
	}
	return nil
}

func (o *order) usePort(ref string) error {
	id, _ := rest.CanonicalUUID(ref)
	p, ok := o.View.Port(cluster.PortID(id))
	if !ok || !o.Caller.Sees(p.Project) {
		return bad("Port id %s could not be found.", ref)
	}
	if p.Device != "" && o.first() {
		return conflict("Port %s is still in use.", id)
	}
	o.nics = append(o.nics, nic{existing: p.ID})
	return o.inside(p.Network)
}

// connect adds a port on a network, with a fixed address when one is given.
func (o *order) connect(n *cluster.Network, address string) error {
	if n.Unmanaged && address != "" {
		return bad("Network %s is unmanaged. Set the address in the guest or in the network's DHCP server.", n.ID)
	}
	if !n.Unmanaged && !o.hasSubnet(n) && o.check == nil { // In a check, it may stand for a port without an address.
		return bad("Network %s requires a subnet in order to boot instances on.", n.ID)
	}
	card := nic{network: n}
	if address != "" && !o.Caller.Sees(n.Project) { // as the network service: the gateway's would bring everybody's traffic along
		return cluster.Errorf(cluster.Forbidden, "The address %s on network %s: (rule:create_port and rule:create_port:fixed_ips:ip_address) is disallowed by policy", address, n.ID).
			Plainly("Only the owner of the network %s can choose an address on it.", n.ID)
	}
	if address != "" {
		subnet, a, ok := o.subnetFor(n, address)
		if !ok {
			return bad("Fixed IP address %s is not a valid ip address for network %s.", address, n.ID)
		}
		if _, taken := o.View.AddressTaken(subnet, a); taken && o.first() {
			return bad("Fixed IP address %s is already in use on network %s.", a, n.ID)
		}
		card.fixed = []cluster.FixedIP{{Subnet: subnet, Address: a}}
	}
	o.nics = append(o.nics, card)
	return nil
}

// subnetFor finds the subnet that an address belongs to, and the address's canonical form.
func (o *order) subnetFor(n *cluster.Network, address string) (cluster.SubnetID, string, bool) {
	a, err := usertext.Addr(address)
	if err != nil {
		return "", "", false
	}
	for s := range o.View.SubnetsOf(n.ID) {
		if prefix, err := netip.ParsePrefix(s.CIDR); err == nil && prefix.Contains(a) {
			return s.ID, a.String(), true
		}
	}
	return "", "", false
}

// refuseShared refuses what several servers cannot have each.
func (o *order) refuseShared() error {
	for _, n := range o.nics {
		switch {
		case n.existing != "":
			return bad("Unable to launch multiple instances with a single configured port ID. Please launch your instance one by one with " +
				"different ports.")
		case len(n.fixed) > 0:
			return bad("max_count cannot be greater than 1 if an fixed_ip is specified.")
		}
	}
	return nil
}

// port makes what a command says of a network card.
func (o *order) port(n nic) cluster.NewPort {
	if n.existing != "" {
		return cluster.NewPort{Existing: n.existing, Tag: n.tag}
	}
	if n.like != nil {
		p := n.like.Clone()
		p.ID, p.MAC, p.AutoDelete, p.Created = cluster.PortID(rest.NewUUID()), osapi.RandomMAC(), true, cluster.At(o.Now())
		return cluster.NewPort{Tag: n.tag, New: p}
	}
	p := &cluster.Port{ID: cluster.PortID(rest.NewUUID()), Project: o.Caller.ProjectID(), Network: n.network.ID,
		MAC: osapi.RandomMAC(), FixedIPs: n.fixed, PortSecurity: n.network.PortSecurity, AutoDelete: true, Created: cluster.At(o.Now())}
	if p.PortSecurity && len(o.groups) > 0 {
		p.SetSecurityGroups(o.groups)
	}
	return cluster.NewPort{Tag: n.tag, New: p}
}
