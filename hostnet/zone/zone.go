// Package zone is an authoritative DNS server for one zone and its reverse zones.
//
// It never recurses, and refuses transfers, updates and all other names. Negative answers carry the
// SOA record (RFC 2308), and a name with names below it exists (RFC 8020), which resolvers that
// minimize their queries rely on (RFC 9156).
//
// A Zone is filled by one goroutine, and is read-only once a Server has it.
package zone

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

const (
	ttlSeconds       = 30   // of all records, and of negative answers
	maxDatagramBytes = 1232 // of a message over UDP; it fits the smallest MTU of IPv6
)

// A Zone holds the records that a Server answers with. Its methods take names relative to the
// origin, in lower case.
type Zone struct {
	origin  string
	serial  uint32
	servers []string

	names    map[string][]netip.Addr // by absolute name; a parent of names has no addresses
	pointers map[netip.Addr]string
	subnets  []netip.Prefix
}

// New returns an empty zone.
func New(origin string, serial uint32) *Zone {
	origin = dns.CanonicalName(origin)
	return &Zone{origin: origin, serial: serial, names: map[string][]netip.Addr{origin: nil}, pointers: map[netip.Addr]string{}}
}

// AddAddress gives a name an address.
func (z *Zone) AddAddress(name string, a netip.Addr) {
	name += "." + z.origin
	if !slices.Contains(z.names[name], a) {
		z.names[name] = append(z.names[name], a)
	}
	for name != z.origin {
		_, name, _ = strings.Cut(name, ".")
		if _, exists := z.names[name]; !exists {
			z.names[name] = nil
		}
	}
}

// AddPointer makes a name the answer to the reverse query for an address, unless that has one.
func (z *Zone) AddPointer(a netip.Addr, name string) {
	if _, taken := z.pointers[a]; !taken {
		z.pointers[a] = name + "." + z.origin
	}
}

// AddServer adds a name server. The first is the one that the SOA record names.
func (z *Zone) AddServer(name string, a netip.Addr) {
	z.AddAddress(name, a)
	if name += "." + z.origin; !slices.Contains(z.servers, name) {
		z.servers = append(z.servers, name)
	}
}

// AddSubnet makes the server answer the reverse queries for a subnet.
func (z *Zone) AddSubnet(p netip.Prefix) { z.subnets = append(z.subnets, p) }

// answer returns the reply to a query.
func (z *Zone) answer(query *dns.Msg) *dns.Msg {
	reply, opt := new(dns.Msg).SetReply(query), query.IsEdns0()
	if opt != nil {
		reply.SetEdns0(maxDatagramBytes, opt.Do())
	}
	switch {
	case query.Opcode != dns.OpcodeQuery:
		reply.Rcode = dns.RcodeNotImplemented
	case len(query.Question) != 1:
		reply.Rcode = dns.RcodeFormatError
	case opt != nil && opt.Version() != 0:
		reply.Rcode = dns.RcodeBadVers
	default:
		z.resolve(query.Question[0], reply)
	}
	return reply
}

func (z *Zone) resolve(q dns.Question, reply *dns.Msg) {
	name := strings.ToLower(q.Name)
	apex, records, exists := z.find(name)
	if apex == "" || q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		reply.Rcode = dns.RcodeRefused
		return
	}
	if name == apex {
		records = append(records, z.soa(apex))
		for _, server := range z.servers {
			records = append(records, &dns.NS{Hdr: header(apex, dns.TypeNS), Ns: server})
		}
	}
	for _, r := range records {
		if q.Qtype == r.Header().Rrtype || q.Qtype == dns.TypeANY {
			r.Header().Name = q.Name // Some resolvers vary the case, and compare it.
			reply.Answer = append(reply.Answer, r)
		}
	}
	reply.Authoritative = true
	if !exists {
		reply.Rcode = dns.RcodeNameError
	}
	if len(reply.Answer) == 0 {
		reply.Ns = []dns.RR{z.soa(apex)}
	} else if q.Qtype == dns.TypeNS {
		for _, server := range z.servers {
			reply.Extra = append(reply.Extra, z.addressRecords(server)...)
		}
	}
}

// find returns the apex of the zone that a name is in, or "" if that is none of ours, and the
// name's address or pointer records.
func (z *Zone) find(name string) (apex string, records []dns.RR, exists bool) {
	if _, exists = z.names[name]; exists || dns.IsSubDomain(z.origin, name) {
		return z.origin, z.addressRecords(name), exists
	}
	asked, labelBits, ok := reversePrefix(name)
	if !ok {
		return "", nil, false
	}
	for _, subnet := range z.subnets {
		// A reverse zone ends at a label, so a /22 has four zones, and a /26 is a part of one.
		bits := min((subnet.Bits()+labelBits-1)/labelBits*labelBits, asked.Addr().BitLen()-labelBits)
		if asked.Bits() < bits || !netip.PrefixFrom(asked.Addr(), bits).Overlaps(subnet) {
			continue
		}
		apex = strings.Join(strings.Split(name, ".")[(asked.Bits()-bits)/labelBits:], ".")
		if target, ok := z.pointers[asked.Addr()]; ok && asked.IsSingleIP() {
			records = []dns.RR{&dns.PTR{Hdr: header(name, dns.TypePTR), Ptr: target}}
		}
		return apex, records, len(records) > 0 || !asked.IsSingleIP()
	}
	return "", nil, false
}

func (z *Zone) addressRecords(name string) (records []dns.RR) {
	for _, a := range z.names[name] {
		if a.Is4() {
			records = append(records, &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()})
		} else {
			records = append(records, &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	return records
}

// soa has the timers of RIPE-203, although no secondary reads them.
func (z *Zone) soa(apex string) dns.RR {
	primary := z.origin
	if len(z.servers) > 0 {
		primary = z.servers[0]
	}
	return &dns.SOA{
		Hdr: header(apex, dns.TypeSOA), Ns: primary, Mbox: "hostmaster." + z.origin,
		Serial: z.serial, Refresh: 86400, Retry: 7200, Expire: 3600000, Minttl: ttlSeconds,
	}
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttlSeconds}
}

// reversePrefix returns the addresses that a name below in-addr.arpa or ip6.arpa stands for, and
// the number of bits in each of its labels.
func reversePrefix(name string) (p netip.Prefix, labelBits int, ok bool) {
	address, labelBits, base := make([]byte, 4), 8, 10
	digits, ok := strings.CutSuffix(name, ".in-addr.arpa.")
	if !ok {
		address, labelBits, base = make([]byte, 16), 4, 16
		digits, ok = strings.CutSuffix(name, ".ip6.arpa.")
	}
	bits := 0
	for _, label := range slices.Backward(strings.Split(digits, ".")) {
		n, err := strconv.ParseUint(label, base, labelBits)
		if !ok || err != nil || bits == 8*len(address) || strconv.FormatUint(n, base) != label {
			return p, 0, false
		}
		address[bits/8] |= byte(n) << (8 - labelBits - bits%8)
		bits += labelBits
	}
	a, _ := netip.AddrFromSlice(address) // Both lengths are valid.
	return netip.PrefixFrom(a, bits), labelBits, true
}
