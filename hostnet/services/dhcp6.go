package services

import (
	"bytes"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/iana"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// serverID6 is the same on every host, so a guest can renew its lease after a migration.
var serverID6 = &dhcpv6.DUIDLL{HWType: iana.HWTypeEthernet, LinkLayerAddr: spec.ServiceMAC[:]}

// answerDHCP6 returns the reply to a DHCPv6 message, if it needs one (RFC 8415, section 18.3).
func (g *guest) answerDHCP6(p packet) []packet {
	request, err := dhcpv6.MessageFromBytes(p.payload)
	if err != nil || len(g.leases6) == 0 || p.from.mac != g.MAC {
		return nil
	}
	client, server := request.Options.ClientID(), request.Options.ServerID()
	if server != nil && !serverID6.Equal(server) || client == nil && request.MessageType != dhcpv6.MessageTypeInformationRequest {
		return nil
	}
	reply := &dhcpv6.Message{MessageType: dhcpv6.MessageTypeReply, TransactionID: request.TransactionID}
	reply.AddOption(dhcpv6.OptServerID(serverID6))
	if client != nil {
		reply.AddOption(dhcpv6.OptClientID(client))
	}
	switch request.MessageType {
	case dhcpv6.MessageTypeSolicit:
		if request.GetOneOption(dhcpv6.OptionRapidCommit) != nil {
			dhcpv6.WithRapidCommit(reply)
		} else {
			reply.MessageType = dhcpv6.MessageTypeAdvertise
			// The highest preference spares the client the wait for other servers.
			reply.AddOption(&dhcpv6.OptionGeneric{OptionCode: dhcpv6.OptionPreference, OptionData: []byte{255}})
		}
		fallthrough
	case dhcpv6.MessageTypeRequest, dhcpv6.MessageTypeRenew, dhcpv6.MessageTypeRebind:
		g.assignAddresses(reply, request)
		fallthrough
	case dhcpv6.MessageTypeInformationRequest:
		g.addOptions6(reply, clientTags(bytes.Join(request.Options.UserClasses(), nil), false))
	case dhcpv6.MessageTypeConfirm:
		reply.AddOption(&dhcpv6.OptStatusCode{StatusCode: g.confirm(request)})
	case dhcpv6.MessageTypeRelease, dhcpv6.MessageTypeDecline:
		reply.AddOption(&dhcpv6.OptStatusCode{StatusCode: iana.StatusSuccess})
	default:
		return nil
	}
	answer := p.reply(reply.ToBytes())
	answer.from.ip = spec.MetadataAddress6
	return []packet{answer}
}

// assigns reports whether DHCPv6 gives the guest an address.
func (g *guest) assigns(ip net.IP) bool {
	a, _ := netip.AddrFromSlice(ip)
	return slices.ContainsFunc(g.leases6, func(l lease) bool { return l.address == a && isStateful(l.subnet) })
}

// assignAddresses puts all of the port's addresses into the client's first identity association.
func (g *guest) assignAddresses(reply, request *dhcpv6.Message) {
	extends := request.MessageType == dhcpv6.MessageTypeRenew || request.MessageType == dhcpv6.MessageTypeRebind
	for i, asked := range request.Options.IANA() {
		given := &dhcpv6.OptIANA{IaId: asked.IaId, T1: renewTime, T2: rebindTime}
		for _, l := range g.leases6 {
			if i == 0 && isStateful(l.subnet) {
				given.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: l.address.AsSlice(), PreferredLifetime: leaseTime, ValidLifetime: leaseTime})
			}
		}
		for _, held := range asked.Options.Addresses() {
			if extends && !g.assigns(held.IPv6Addr) {
				given.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: held.IPv6Addr}) // Its lifetimes are 0.
			}
		}
		if len(given.Options.Options) == 0 {
			given.Options.Add(&dhcpv6.OptStatusCode{StatusCode: iana.StatusNoAddrsAvail})
		}
		reply.AddOption(given)
	}
	for _, asked := range request.Options.IAPD() {
		refused := &dhcpv6.OptIAPD{IaId: asked.IaId}
		refused.Options.Add(&dhcpv6.OptStatusCode{StatusCode: iana.StatusNoPrefixAvail})
		reply.AddOption(refused)
	}
}

// confirm tells a client whether it may keep the addresses of an earlier lease.
func (g *guest) confirm(request *dhcpv6.Message) iana.StatusCode {
	for _, asked := range request.Options.IANA() {
		for _, held := range asked.Options.Addresses() {
			if !g.assigns(held.IPv6Addr) {
				return iana.StatusNotOnLink
			}
		}
	}
	return iana.StatusSuccess
}

// addOptions6 adds the DNS settings and the port's extra options, as far as they fit the MTU.
func (g *guest) addOptions6(reply *dhcpv6.Message, tags []string) {
	var servers []netip.Addr
	for _, l := range g.leases6 {
		servers = appendNew(servers, nameservers(l.subnet)...)
	}
	options := map[uint16][]byte{
		uint16(dhcpv6.OptionDNSRecursiveNameServer): joinAddresses(servers),
		uint16(dhcpv6.OptionDomainSearchList):       searchList(g.network.Domain),
	}
	maps.Copy(options, g.extraOptions(true, tags))
	free := g.network.MTU - ipv6HeaderLen - udpHeaderLen - len(reply.ToBytes())
	for _, code := range slices.Sorted(maps.Keys(options)) {
		if data := options[code]; len(data) > 0 && 4+len(data) <= free {
			reply.UpdateOption(&dhcpv6.OptionGeneric{OptionCode: dhcpv6.OptionCode(code), OptionData: data})
			free -= 4 + len(data)
		}
	}
}
