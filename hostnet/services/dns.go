package services

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	recordTTLSeconds = 30
	maxDatagramBytes = 1232 // of a DNS message over UDP; it fits the smallest MTU of IPv6
)

// answerDatagram answers a query over UDP. It does not wait for a forwarder.
func (s *server) answerDatagram(g *guest, p packet) {
	query, ok := parseQuery(p.payload)
	if !ok {
		return
	}
	limit := dns.MinMsgSize
	if opt := query.IsEdns0(); opt != nil {
		limit = min(int(opt.UDPSize()), maxDatagramBytes, g.network.MTU-ipv6HeaderLen-udpHeaderLen)
	}
	send := func(reply *dns.Msg) {
		reply.Truncate(limit)
		if payload, err := reply.Pack(); err == nil {
			s.send(g, p.reply(payload))
		}
	}
	if reply := resolve(s.cfg.Names, g.network, query); reply != nil {
		send(reply)
		return
	}
	s.wg.Go(func() {
		defer s.survive(g)
		send(s.forward(g, query, "udp"))
	})
}

// serveDNS answers queries over TCP.
func (s *server) serveDNS() {
	for {
		c, err := guestListener{s.dns, s}.Accept()
		if err != nil {
			return
		}
		s.wg.Go(func() { s.answerStream(c.(*guestConn)) })
	}
}

func (s *server) answerStream(c *guestConn) {
	defer c.Close()
	defer s.survive(c.guest)
	stream := &dns.Conn{Conn: c}
	for {
		_ = c.SetReadDeadline(time.Now().Add(readTimeout)) // If it fails, so does the read.
		payload, err := stream.ReadMsgHeader(nil)
		g := s.guest(c.guest.mark()) // The network may have changed since the last query.
		if err != nil || g == nil || len(payload) > maxFrameBytes || g.usage.queries.Wait(s.ctx) != nil {
			return
		}
		query, ok := parseQuery(payload)
		if !ok {
			return
		}
		reply := resolve(s.cfg.Names, g.network, query)
		if reply == nil {
			reply = s.forward(g, query, "tcp")
		}
		reply.Truncate(dns.MaxMsgSize)
		_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
		if stream.WriteMsg(reply) != nil {
			return
		}
	}
}

func parseQuery(payload []byte) (*dns.Msg, bool) {
	query := new(dns.Msg)
	err := query.Unpack(payload)
	return query, err == nil && !query.Response
}

// newReply returns a reply without records.
func newReply(n *spec.Network, query *dns.Msg, code int) *dns.Msg {
	reply := new(dns.Msg).SetRcode(query, code)
	reply.RecursionAvailable = n.ForwardDNS
	if opt := query.IsEdns0(); opt != nil {
		reply.SetEdns0(maxDatagramBytes, opt.Do())
	}
	return reply
}

// resolve returns the reply to a query, or nil if the query is to be forwarded.
func resolve(names Names, n *spec.Network, query *dns.Msg) *dns.Msg {
	if query.Opcode != dns.OpcodeQuery {
		return newReply(n, query, dns.RcodeNotImplemented)
	} else if len(query.Question) != 1 {
		return newReply(n, query, dns.RcodeFormatError)
	}
	q := query.Question[0]
	if q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		return newReply(n, query, dns.RcodeRefused)
	}
	records, exists := findRecords(names, n, q.Name)
	code := dns.RcodeSuccess
	switch {
	case exists:
	case isLocalName(n, q.Name):
		code = dns.RcodeNameError
	case n.ForwardDNS:
		return nil
	default:
		return newReply(n, query, dns.RcodeRefused)
	}
	reply := newReply(n, query, code)
	reply.Authoritative, reply.RecursionAvailable = true, true
	reply.Answer = slices.DeleteFunc(records, func(r dns.RR) bool { return q.Qtype != r.Header().Rrtype && q.Qtype != dns.TypeANY })
	return reply
}

// findRecords returns the records of all types that a name has on this network.
func findRecords(names Names, n *spec.Network, name string) (records []dns.RR, exists bool) {
	if names == nil {
		return nil, false
	}
	header := func(kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: recordTTLSeconds}
	}
	domain := dns.CanonicalName(n.Domain)
	if a, ok := reverseAddress(name); ok {
		label, ok := names.Reverse(n.ID, a)
		target := dns.Fqdn(label + "." + n.Domain)
		if _, valid := dns.IsDomainName(target); !ok || !valid {
			return nil, false
		}
		return []dns.RR{&dns.PTR{Hdr: header(dns.TypePTR), Ptr: target}}, true
	}
	label, rest, _ := strings.Cut(strings.ToLower(name), ".")
	if label != "" && (rest == "" || rest == domain) {
		for _, a := range names.Lookup(n.ID, label) {
			if a.Is4() {
				records = append(records, &dns.A{Hdr: header(dns.TypeA), A: a.AsSlice()})
			} else {
				records = append(records, &dns.AAAA{Hdr: header(dns.TypeAAAA), AAAA: a.AsSlice()})
			}
		}
	}
	// The domain itself exists. NXDOMAIN for it would deny all names below it (RFC 8020).
	return records, len(records) > 0 || strings.EqualFold(name, domain) && isLocalName(n, name)
}

// isLocalName reports whether a name can only be that of a server on the network. The network's
// domain may also be a public one, whose other names the forwarders know.
func isLocalName(n *spec.Network, name string) bool {
	if a, ok := reverseAddress(name); ok {
		inSubnet := slices.ContainsFunc(n.Subnets, func(s spec.Subnet) bool { return s.Prefix.Contains(a) })
		return inSubnet && (!n.ForwardDNS || n.Uplink.Bridge == "" && a.IsPrivate())
	}
	domain := dns.CanonicalName(n.Domain)
	private := dns.IsSubDomain("internal.", domain) || dns.IsSubDomain("local.", domain) || domain == "openstacklocal."
	return n.Domain != "" && dns.IsSubDomain(domain, name) && (private || !n.ForwardDNS)
}

// reverseAddress returns the address that a name below in-addr.arpa or ip6.arpa stands for.
func reverseAddress(name string) (netip.Addr, bool) {
	labels := dns.SplitDomainName(strings.ToLower(name))
	slices.Reverse(labels)
	if len(labels) == 2+4 && labels[0] == "arpa" && labels[1] == "in-addr" {
		a, err := netip.ParseAddr(strings.Join(labels[2:], "."))
		return a, err == nil && a.Is4()
	}
	if len(labels) == 2+32 && labels[0] == "arpa" && labels[1] == "ip6" {
		if b, err := hex.DecodeString(strings.Join(labels[2:], "")); err == nil {
			return netip.AddrFromSlice(b)
		}
	}
	return netip.Addr{}, false
}
