package network

import (
	"cmp"
	"crypto/rand"
	"net"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// nicModel is the attribute of a port whose NIC does not have its server's default model.
const nicModel = "kilonova:nic_model"

var portAttributes = []string{
	"name", "description", "network_id", "admin_state_up", "mac_address", "fixed_ips", "device_id", "device_owner", "port_security_enabled",
	"security_groups", "binding:host_id", "binding:vnic_type", "binding:profile", "allowed_address_pairs",
	"extra_dhcp_opts", "tags", "dns_name", "qos_policy_id", nicModel, reachHosts, openIngress,
}

// portRefusal names the refusals of ports that have no Reason.
func portRefusal(err error) error {
	return typed(err, map[cluster.Code]string{cluster.Conflict: "IpAddressInUse", cluster.NoRoom: "IpAddressGenerationFailure"})
}

func (s *server) portRoutes(r chi.Router) {
	type port = cluster.Port
	ports := &collection[port]{
		server: s, path: "/ports", name: "port",
		attributes: portAttributes, fixed: []string{"network_id", nicModel},
		head:   func(x *port) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		item:   func(v *cluster.View, c *rest.Caller, x *port) item { return portItem(v, x, c) },
		tags:   func(x *port) *[]string { return &x.Tags },
		blank:  func(id string, p cluster.ProjectID) *port { return &port{ID: cluster.PortID(id), Project: p} },
		put:    func(x *port) cluster.Op { return &cluster.PutPort{Port: *x} },
		delete: func(id string, _ uint64) cluster.Op { return &cluster.DeletePort{ID: cluster.PortID(id)} },
		overrides: overrides[port]{
			list: s.listPorts, lookUp: findPort, clone: (*port).Clone, refusal: portRefusal,
			deletion: s.deletePort, build: buildPort,
			prepare: func(c *rest.Caller, a attributes) error { return a.adminOnly(c, "update_port", "mac_address") },
		},
	}
	ports.routes(r)
}

// findPort finds a port of the caller's project, or on one of its networks.
func findPort(v *cluster.View, c *rest.Caller, id string) (*cluster.Port, error) {
	p, ok := v.Port(cluster.PortID(id))
	if !ok || !seesPort(v, c, p) {
		return nil, missing("Port", id)
	}
	return p, nil
}

func seesPort(v *cluster.View, c *rest.Caller, p *cluster.Port) bool {
	if c.Sees(p.Project) {
		return true
	}
	n, ok := v.Network(p.Network)
	return ok && c.Sees(n.Project)
}

// buildPort reads the attributes of a request into a command.
func buildPort(_ *http.Request, v *cluster.View, c *rest.Caller, a attributes, port *cluster.Port) (cluster.Op, error) {
	put := &cluster.PutPort{Port: *port}
	p := &put.Port
	var err error
	if put.Grants, err = readGrants(v, c, a, string(p.ID), p.Project); err != nil {
		return nil, err
	}
	if p.Revision != 0 {
		return put, applyPort(v, c, a, p, "update_port")
	}
	id, err := a.network()
	if err != nil {
		return nil, err
	}
	n, err := findNetwork(v, c, id)
	if err != nil {
		return nil, err
	}
	// Without Neutron's defaults, every project can have ports on a flat external network.
	openToAll := n.Type == cluster.NetworkFlat && !n.ExternalByPolicy && !v.Settings().NeutronDefaults
	if !c.Admin() && !v.MayUseNetwork(p.Project, n) && !openToAll { // it is visible only because it is external
		return nil, denied("create_port")
	}
	p.Network, p.PortSecurity, p.MAC = n.ID, n.PortSecurity, NewMAC()
	if err := a.adminOnly(c, "create_port", "mac_address"); err != nil && !c.Sees(n.Project) {
		return nil, err
	}
	err = cmp.Or(a.text(nicModel, &p.Model, maxName), applyPort(v, c, a, p, "create_port"))
	put.Bare = a.has("fixed_ips") && len(p.FixedIPs) == 0 && !a.null("fixed_ips")
	return put, err
}

// NewMAC draws a MAC address from the locally administered ones that begin with fa: 40 random bits, so that two networks
// never meet with the same.
func NewMAC() string {
	b := make([]byte, 6)
	rand.Read(b) // never fails: crypto/rand ends the program instead
	b[0] = 0xfa
	return net.HardwareAddr(b).String()
}

// applyPort reads the attributes of a request into a port.
func applyPort(v *cluster.View, c *rest.Caller, a attributes, p *cluster.Port, rule string) error {
	if err := a.adminOnly(c, rule, "binding:host_id", "binding:profile"); err != nil {
		return err
	}
	n, known := v.Network(p.Network)
	own, wasDirect, wasSecured := known && c.Sees(n.Project), p.Binding.Direct, p.PortSecurity
	if !own {
		if err := onForeignNetwork(a, c, rule); err != nil {
			return err
		}
	}
	if err := cmp.Or(applyDHCPOptions(v, a, p), applyDNSName(v, a, p), applyBinding(v, a, p), readQoSPolicy(v, c, a, &p.QoSPolicy)); err != nil {
		return err
	}
	// A direct port is unfiltered. On a flat network its guest could also choose any VLAN.
	if p.Binding.Direct && !wasDirect && !c.Admin() && (!own || n.Type == cluster.NetworkFlat) {
		return deniedAttribute(rule, "binding:vnic_type")
	}
	before := *p
	up, mac := !p.Down, p.MAC
	for _, err := range []error{
		a.text("name", &p.Name, maxName), a.text("description", &p.Description, maxDescription), a.boolean("admin_state_up", &up),
		a.boolean("port_security_enabled", &p.PortSecurity), a.text("device_id", &p.Device, maxName),
		a.text("device_owner", &p.DeviceOwner, maxName), a.text("mac_address", &mac, maxName), read(a, "tags", &p.Tags),
	} {
		if err != nil {
			return err
		}
	}
	if wasSecured && !p.PortSecurity && known && n.EnforcesPortSecurity() && !c.Admin() {
		return deniedAttribute(rule, "port_security_enabled")
	}
	if _, attached := v.Instance(cluster.InstanceID(before.Device)); attached && (p.Device != before.Device || p.DeviceOwner != before.DeviceOwner) {
		return portOfServer(&before, "device_id and device_owner", "Detach it through the compute service")
	}
	if p.Device != before.Device {
		p.Device = deviceFor(v, c, p.Device)
	}
	if a.null("mac_address") {
		mac = NewMAC()
	}
	p.Down = !up
	hw, err := usertext.MAC(mac)
	if err != nil {
		return cluster.InvalidInput("mac_address", "'%s' is not a valid MAC address.", clip(mac))
	}
	if hw[0]&1 == 1 {
		return cluster.InvalidInput("mac_address", "'%s' is a multicast address, which a port cannot have.", clip(mac))
	}
	p.MAC = hw.String()
	if err := applyGroups(v, a, p); err != nil {
		return err
	}
	if err := applyPairs(a, p); err != nil {
		return err
	}
	return applyFixedIPs(v, a, p)
}

// networkDevice begins the device_owner of ports that belong to the network itself: routers, DHCP servers.
const networkDevice = "network:"

// onForeignNetwork refuses what only the owner of a network may choose for a port on it: its addresses, to send from others or
// unfiltered, and to pass for a part of the network. To have no address is among that: a guest without any may send from all. The subnet may be chosen by anybody.
func onForeignNetwork(a attributes, c *rest.Caller, rule string) error {
	owner := ""
	if err := a.text("device_owner", &owner, maxName); err != nil {
		return err
	}
	if strings.HasPrefix(owner, networkDevice) {
		return deniedAttribute(rule, "device_owner")
	}
	if a.has("port_security_enabled") && !a.null("port_security_enabled") {
		return deniedAttribute(rule, "port_security_enabled")
	}
	if err := a.adminOnly(c, rule, "allowed_address_pairs"); err != nil {
		return err
	}
	var asked []fixedIPBody
	if err := read(a, "fixed_ips", &asked); err != nil {
		return err
	}
	if a.has("fixed_ips") && len(asked) == 0 {
		return deniedAttribute(rule, "fixed_ips")
	}
	for _, ip := range asked {
		if ip.Address != "" {
			return deniedAttribute(rule, "fixed_ips:ip_address")
		}
	}
	return nil
}

func (s *server) deletePort(r *http.Request) (any, error) {
	return nil, typed(s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		p, err := findPort(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return removal{}, err
		}
		return removal{cluster.ResourcePort, string(p.ID), p.Revision, &cluster.DeletePort{ID: p.ID}}, nil
	}), map[cluster.Code]string{cluster.Conflict: "PortInUse"})
}
