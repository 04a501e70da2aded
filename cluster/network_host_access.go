package cluster

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// MaxHostAddresses is how many addresses a node's record can hold.
const MaxHostAddresses = 256

// APIPort is the TCP port on which every node serves the API.
const APIPort = 8774

// HostAccess says what guests may reach of the hosts. A port with GrantReachHosts may reach more.
type HostAccess struct {
	// Addresses are those of all nodes, sorted. Guests may ping them and answer them, and open only
	// the connections below.
	Addresses []netip.Addr

	// Ports are the open TCP ports, sorted: that of the API, and those of the catalog's public endpoints.
	Ports []uint16
}

// IsHost reports whether an address is among Addresses.
func (h HostAccess) IsHost(a netip.Addr) bool {
	_, found := slices.BinarySearchFunc(h.Addresses, a, netip.Addr.Compare)
	return found
}

// HostAccess returns what guests may reach of the hosts. Its cost grows with the number of nodes.
func (v *View) HostAccess() HostAccess {
	texts := []string{v.Settings().APIAddress}
	for n := range v.Nodes() {
		texts = append(append(texts, n.Address, n.TunnelAddress()), n.Host.Network.Addresses...)
	}
	h := HostAccess{Ports: []uint16{APIPort}}
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			h.Addresses = append(h.Addresses, a.WithZone(""))
		}
	}
	slices.SortFunc(h.Addresses, netip.Addr.Compare)
	h.Addresses = slices.Compact(h.Addresses)
	for e := range v.Endpoints() {
		if port, ok := h.portOf(e); ok {
			h.Ports = append(h.Ports, port)
		}
	}
	slices.Sort(h.Ports)
	h.Ports = slices.Compact(h.Ports)
	return h
}

// portOf returns the port of a public endpoint that may be on a host. One with a DNS name may be.
func (h HostAccess) portOf(e *Endpoint) (uint16, bool) {
	u, err := url.Parse(strings.ReplaceAll(e.URL, "%(", "$(")) // Keystone has both spellings of a substitution.
	if err != nil || e.Disabled || e.Interface != "public" {
		return 0, false
	}
	if a, err := netip.ParseAddr(u.Hostname()); err == nil && !h.IsHost(a) {
		return 0, false
	}
	text := u.Port()
	if text == "" {
		text = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return uint16(port), err == nil
}

// Nameservers returns the subnet's DNS servers that a router can ask.
func (s *Subnet) Nameservers() (servers []netip.Addr) {
	for _, text := range s.DNS {
		if a, err := netip.ParseAddr(text); err == nil && a.IsGlobalUnicast() {
			servers = append(servers, a)
		}
	}
	return servers
}

// Nameservers returns the Nameservers of all subnets of a network.
func (v *View) Nameservers(id NetworkID) (servers []netip.Addr) {
	for s := range v.SubnetsOf(id) {
		for _, a := range s.Nameservers() {
			if !slices.Contains(servers, a) {
				servers = append(servers, a)
			}
		}
	}
	return servers
}

// IsRoutable reports whether an administrator has vouched for a subnet's prefix: by GrantRoutable, or
// by sharing the pool that it is from.
func (v *View) IsRoutable(s *Subnet) bool {
	return v.HasGrant(GrantRoutable, string(s.ID)) || v.IsOperatorsPool(s.Pool)
}

// IsOperatorsPool reports whether a subnet pool has an attribute that only administrators can set.
func (v *View) IsOperatorsPool(id SubnetPoolID) bool { return tablesOf(v).isOperatorsPool(id) }

func (t *tables) isOperatorsPool(id SubnetPoolID) bool {
	pool, ok := t.subnetPools.Get(id)
	return ok && (pool.Shared || pool.Default)
}

func isIPv6Prefix(text string) bool { return strings.Contains(text, ":") }
