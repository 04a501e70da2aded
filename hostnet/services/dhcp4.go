package services

import (
	"bytes"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/dhcpoption"
)

// The times of a lease, in both IP versions. A guest renews as often as with Neutron's defaults, but
// keeps its address through a long outage of the daemon.
const (
	leaseTime  = 7 * 24 * time.Hour
	renewTime  = 12 * time.Hour
	rebindTime = 24 * time.Hour
)

// The DHCPv4 options that follow from the subnet and the port (RFC 2132 and RFC 3442).
const (
	optionNetmask         = 1
	optionRouter          = 3
	optionDNS             = 6
	optionHostname        = 12
	optionDomain          = 15
	optionMTU             = 26
	optionBroadcast       = 28
	optionLeaseTime       = 51
	optionRenewTime       = 58
	optionRebindTime      = 59
	optionTFTPServer      = 66
	optionBootFile        = 67
	optionRoutes          = 121
	optionMicrosoftRoutes = 249
)

// essentialOptions get their space in a reply first.
var essentialOptions = []uint16{optionLeaseTime, optionNetmask, optionRouter, optionMTU, optionDNS, optionRoutes}

// serverID4 is the address of the DHCPv4 server, to which guests send their renewals.
var serverID4 = spec.MetadataAddress

// answerDHCP4 returns the reply to a DHCPv4 message, if it needs one (RFC 2131, section 4.3).
func (g *guest) answerDHCP4(p packet) []packet {
	request, err := dhcpv4.FromBytes(p.payload)
	if err != nil || len(g.leases4) == 0 || request.OpCode != dhcpv4.OpcodeBootRequest ||
		!bytes.Equal(request.ClientHWAddr, g.MAC[:]) || address4(request.GatewayIPAddr).IsValid() {
		return nil
	}
	current := address4(request.ClientIPAddr)
	wanted := address4(request.RequestedIPAddress())
	if !wanted.IsValid() {
		wanted = current
	}
	found := slices.IndexFunc(g.leases4, func(l lease) bool { return l.address == wanted })
	l := g.leases4[max(found, 0)]

	kind := dhcpv4.MessageTypeAck
	switch request.MessageType() {
	case dhcpv4.MessageTypeDiscover:
		kind = dhcpv4.MessageTypeOffer
	case dhcpv4.MessageTypeRequest:
		if chosen := address4(request.ServerIdentifier()); chosen.IsValid() && chosen != serverID4 {
			return nil
		} else if found < 0 {
			kind = dhcpv4.MessageTypeNak
		}
	case dhcpv4.MessageTypeInform:
	default: // A release or a decline changes nothing, because the address belongs to the port.
		return nil
	}
	reply := newReply4(request, kind)
	to := endpoint{broadcastMAC, broadcast4, dhcpv4.ClientPort}
	if kind != dhcpv4.MessageTypeNak {
		g.fillReply4(reply, request, l)
		if current.IsValid() {
			to.mac, to.ip = g.MAC, current
		} else if !request.IsBroadcast() {
			to.mac, to.ip = g.MAC, l.address
		}
	}
	from := endpoint{spec.ServiceMAC, serverID4, dhcpv4.ServerPort}
	return []packet{{from: from, to: to, protocol: p.protocol, payload: reply.ToBytes()}}
}

// newReply4 returns a reply without an address. The library's constructors would wait for entropy,
// which a reply does not need.
func newReply4(request *dhcpv4.DHCPv4, kind dhcpv4.MessageType) *dhcpv4.DHCPv4 {
	reply := &dhcpv4.DHCPv4{
		OpCode: dhcpv4.OpcodeBootReply, HWType: request.HWType, TransactionID: request.TransactionID,
		Flags: request.Flags, ClientHWAddr: request.ClientHWAddr,
		Options: dhcpv4.OptionsFromList(dhcpv4.OptMessageType(kind), dhcpv4.OptServerIdentifier(serverID4.AsSlice())),
	}
	dhcpv4.WithOptionCopied(request, dhcpv4.OptionClientIdentifier)(reply) // RFC 6842
	return reply
}

// address4 converts an address field. The result is invalid if the field is missing or zero.
func address4(ip net.IP) netip.Addr {
	if a, ok := netip.AddrFromSlice(ip.To4()); ok && !a.IsUnspecified() {
		return a
	}
	return netip.Addr{}
}

// fillReply4 adds the address, the boot fields and as many options as the client can receive.
func (g *guest) fillReply4(reply, request *dhcpv4.DHCPv4, l lease) {
	tags := clientTags(request.Options.Get(dhcpv4.OptionUserClassInformation), request.Options.Has(dhcpv4.OptionEtherboot))
	options := g.options4(l, serviceRoutes(request, l), g.extraOptions(false, tags))
	if request.MessageType() != dhcpv4.MessageTypeDiscover {
		reply.ClientIPAddr = request.ClientIPAddr
	}
	if request.MessageType() == dhcpv4.MessageTypeInform {
		options[optionLeaseTime], options[optionRenewTime], options[optionRebindTime] = nil, nil, nil
	} else {
		reply.YourIPAddr = l.address.AsSlice()
	}
	if next := options[dhcpoption.NextServer]; len(next) == net.IPv4len {
		reply.ServerIPAddr = next
	}
	delete(options, dhcpoption.NextServer)
	if name := options[optionTFTPServer]; len(name) < 64 { // The fields end with a zero byte.
		reply.ServerHostName = string(name)
	}
	if name := options[optionBootFile]; len(name) < 128 {
		reply.BootFileName = string(name)
	}

	var requested []uint16
	for _, code := range request.Options.Get(dhcpv4.OptionParameterRequestList) {
		requested = append(requested, uint16(code))
	}
	// Routes are long and override the router option, so a client gets one copy, and only on request.
	if !slices.Contains(requested, optionMicrosoftRoutes) ||
		slices.Contains(requested, optionRoutes) && bytes.Equal(options[optionRoutes], options[optionMicrosoftRoutes]) {
		delete(options, optionMicrosoftRoutes)
	}
	if !slices.Contains(requested, optionRoutes) {
		delete(options, optionRoutes)
	}
	const fixedLen, minMessageLen = 240, 576
	limit := g.network.MTU
	if stated, err := request.MaxMessageSize(); err == nil {
		limit = min(limit, int(stated))
	}
	free := max(limit, minMessageLen) - ipv4HeaderLen - udpHeaderLen - fixedLen - len(reply.Options.ToBytes()) - 1
	for _, code := range slices.Concat(essentialOptions, requested, slices.Sorted(maps.Keys(options))) {
		data := options[code]
		delete(options, code)
		if size := len(data) + 2*((len(data)+254)/255); size > 0 && size <= free {
			reply.Options[uint8(code)] = data
			free -= size
		}
	}
}

// options4 returns the options of a lease by code, with the port's extra options applied.
func (g *guest) options4(l lease, services []spec.Route, extra map[uint16][]byte) map[uint16][]byte {
	mask := net.CIDRMask(l.subnet.Prefix.Bits(), 32)
	hostname, _, _ := strings.Cut(g.Guest.Hostname, ".")
	options := map[uint16][]byte{
		optionNetmask:  mask,
		optionRouter:   gateway4(l.subnet).AsSlice(),
		optionDNS:      joinAddresses(nameservers(l.subnet)),
		optionHostname: []byte(hostname),
		optionDomain:   []byte(g.network.Domain),
		optionMTU:      be.AppendUint16(nil, uint16(g.network.MTU)),
	}
	if l.subnet.Prefix.Bits() < 31 {
		options[optionBroadcast] = be.AppendUint32(nil, be.Uint32(l.address.AsSlice())|^be.Uint32(mask))
	}
	if len(extra[optionLeaseTime]) == 0 { // Otherwise the client derives the other two times from it.
		delete(extra, optionLeaseTime)
		options[optionLeaseTime], options[optionRenewTime], options[optionRebindTime] = seconds(leaseTime), seconds(renewTime), seconds(rebindTime)
	}
	if len(extra[optionRenewTime])+len(extra[optionRebindTime]) > 0 { // A client ignores times that are out of order.
		options[optionRenewTime], options[optionRebindTime] = nil, nil
	}
	maps.Copy(options, extra)

	if own, ok := extra[optionRoutes]; !ok {
		router := options[optionRouter]
		gateway := address4(router[:min(len(router), net.IPv4len)])
		options[optionRoutes] = encodeRoutes(slices.Concat(services, subnetRoutes(g.network, l.subnet, gateway)))
	} else if len(own) > 0 {
		options[optionRoutes] = append(encodeRoutes(services), own...)
	}
	if _, ok := extra[optionMicrosoftRoutes]; !ok {
		options[optionMicrosoftRoutes] = options[optionRoutes]
	}
	return options
}

func seconds(d time.Duration) []byte { return be.AppendUint32(nil, uint32(d/time.Second)) }

// gateway4 returns the default router of a subnet. A host route to 0.0.0.0/0 overrides its gateway.
func gateway4(s *spec.Subnet) netip.Addr {
	for _, r := range s.Routes {
		if r.Destination.Bits() == 0 && r.NextHop.Is4() {
			return r.NextHop
		}
	}
	return s.Gateway
}

func onLink(p netip.Prefix) spec.Route {
	return spec.Route{Destination: p, NextHop: netip.IPv4Unspecified()}
}

// serviceRoutes are on-link, so that they also work while no router has the gateway address.
// The udhcpc script of CirrOS cannot add a route through 0.0.0.0, so that client gets its own
// address as the next hop, which Linux also treats as on-link.
func serviceRoutes(request *dhcpv4.DHCPv4, l lease) []spec.Route {
	hop := netip.IPv4Unspecified()
	if strings.HasPrefix(request.ClassIdentifier(), "udhcp") {
		hop = l.address
	}
	return []spec.Route{
		{Destination: netip.PrefixFrom(spec.MetadataAddress, 32), NextHop: hop},
		{Destination: netip.PrefixFrom(spec.DNSAddress, 32), NextHop: hop},
	}
}

// subnetRoutes returns the other routes of a guest. The on-link routes come first, because a client
// can add a route only after it has one to the next hop.
func subnetRoutes(n *spec.Network, own *spec.Subnet, gateway netip.Addr) (routes []spec.Route) {
	if gateway.IsValid() && !own.Prefix.Contains(gateway) {
		routes = append(routes, onLink(netip.PrefixFrom(gateway, 32)))
	}
	for _, s := range n.Subnets {
		routed := slices.ContainsFunc(own.Routes, func(r spec.Route) bool { return r.Destination == s.Prefix })
		if s.Prefix.Addr().Is4() && s.Prefix != own.Prefix && !routed {
			routes = append(routes, onLink(s.Prefix))
		}
	}
	for _, r := range own.Routes {
		isService := r.Destination.IsSingleIP() && isServiceAddress(r.Destination.Addr())
		if !r.Destination.Addr().Is4() || !r.NextHop.Is4() || r.Destination.Bits() == 0 || isService {
			continue
		}
		reaches := func(o spec.Route) bool { return o.NextHop.IsUnspecified() && o.Destination.Contains(r.NextHop) }
		if !r.NextHop.IsUnspecified() && !own.Prefix.Contains(r.NextHop) && !slices.ContainsFunc(routes, reaches) {
			routes = append(routes, onLink(netip.PrefixFrom(r.NextHop, 32)))
		}
		routes = append(routes, r)
	}
	if gateway.IsValid() {
		routes = append(routes, spec.Route{Destination: netip.PrefixFrom(netip.IPv4Unspecified(), 0), NextHop: gateway})
	}
	return routes
}

func encodeRoutes(routes []spec.Route) (data []byte) {
	for _, r := range routes {
		bits := r.Destination.Bits()
		data = slices.Concat(data, []byte{byte(bits)}, r.Destination.Masked().Addr().AsSlice()[:(bits+7)/8], r.NextHop.AsSlice())
	}
	return data
}
