package services

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/dhcpoption"
)

// dnsAddress6 is spec.DNSAddress as a link-local address, formed like spec.MetadataAddress6.
var dnsAddress6 = netip.MustParseAddr("fe80::a9fe:a9fd")

// The service addresses, by IP version.
var (
	addresses4 = []netip.Addr{spec.DNSAddress, spec.MetadataAddress}
	addresses6 = []netip.Addr{dnsAddress6, spec.MetadataAddress6}
)

func isServiceAddress(a netip.Addr) bool {
	return slices.Contains(addresses4, a) || slices.Contains(addresses6, a)
}

// guest is a port with everything that its replies are made from. It does not change after
// server.update has published it.
type guest struct {
	*spec.Port
	network *spec.Network
	index   int // of its link

	leases4 []lease  // its addresses in IPv4 subnets with DHCP
	leases6 []lease  // its addresses in IPv6 subnets with stateless or stateful DHCPv6
	routers []router // what it is told by router advertisements
	usage   *usage   // shared with the port's earlier and later values
}

// lease is an address of a port, with its subnet.
type lease struct {
	address netip.Addr
	subnet  *spec.Subnet
}

// planGuests returns the guests whose links exist, and an error for the others.
func planGuests(n *spec.Network, links map[string]netlink.Link) (guests []*guest, err error) {
	for i := range n.Ports {
		p := &n.Ports[i]
		if !isServed(*p) {
			continue
		}
		if link, ok := links[p.LinkName()]; ok {
			guests = append(guests, newGuest(n, p, link.Attrs().Index))
		} else {
			err = errors.Join(err, fmt.Errorf("the link of port %s does not exist", p.ID))
		}
	}
	return guests, err
}

func newGuest(n *spec.Network, p *spec.Port, index int) *guest {
	g := &guest{Port: p, network: n, index: index}
	for _, a := range p.Addresses {
		for i := range n.Subnets {
			switch s := &n.Subnets[i]; {
			case !s.DHCP || !s.Prefix.Contains(a):
			case a.Is4():
				g.leases4 = append(g.leases4, lease{a, s})
			case isStateful(s) || s.AddressMode == spec.DHCPv6Stateless:
				g.leases6 = append(g.leases6, lease{a, s})
			}
		}
	}
	g.routers = planRouters(n, p)
	return g
}

// isStateful reports whether DHCPv6 assigns the addresses of a subnet. As in Neutron, it also does
// when neither mode is set.
func isStateful(s *spec.Subnet) bool {
	return s.AddressMode == spec.DHCPv6Stateful || s.AddressMode == "" && s.RAMode == ""
}

// mark returns the mark of the guest's requests and of the kernel's replies to them.
func (g *guest) mark() uint32 { return uint32(g.index)&spec.MarkPortMask | spec.MarkUntracked }

// hasOtherMACs reports whether frames with a source other than the port's MAC can come from it.
func (g *guest) hasOtherMACs() bool {
	isOther := func(p spec.AddressPair) bool { return p.MAC != g.MAC && p.MAC != spec.MAC{} }
	return !g.Guest.PortSecurity || slices.ContainsFunc(g.Guest.Pairs, isOther)
}

// extraOptions returns the port's extra DHCP options for a client with the given tags, by code. One
// without data is not to be sent.
func (g *guest) extraOptions(ipv6 bool, tags []string) map[uint16][]byte {
	return dhcpoption.For(func(yield func(name, value string) bool) {
		for _, o := range g.Guest.DHCPOptions {
			if o.IPv6 == ipv6 && !yield(o.Name, o.Value) {
				return
			}
		}
	}, ipv6, tags...)
}

// clientTags returns the tags of a client that has sent a user class, and perhaps iPXE's own option.
func clientTags(userClass []byte, hasIPXEOption bool) (tags []string) {
	if hasIPXEOption {
		tags = append(tags, dhcpoption.TagIPXE)
	}
	if bytes.Contains(userClass, []byte("iPXE")) {
		tags = append(tags, dhcpoption.TagUserClass)
	}
	return tags
}

// nameservers returns the DNS servers of a subnet in its own IP version, or else the host's. As in
// Neutron, a subnet that names only the unspecified address has none.
func nameservers(s *spec.Subnet) []netip.Addr {
	ipv4 := s.Prefix.Addr().Is4()
	switch {
	case len(s.DNS) > 0:
		return slices.DeleteFunc(slices.Clone(s.DNS), func(a netip.Addr) bool { return a.Is4() != ipv4 || a.IsUnspecified() })
	case ipv4:
		return []netip.Addr{spec.DNSAddress}
	}
	return []netip.Addr{dnsAddress6}
}

// searchList returns a domain in the DNS wire format, or nothing if it is empty or malformed.
func searchList(domain string) []byte {
	_, data, _ := dhcpoption.Encode("domain-search", domain, true)
	return data
}

// appendNew appends the items that the list does not have yet.
func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

func joinAddresses(addresses []netip.Addr) (data []byte) {
	for _, a := range addresses {
		data = append(data, a.AsSlice()...)
	}
	return data
}
