package routing

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/nftquery"
	"github.com/kilonova/kilonova/hostnet/spec"
)

var ipv4Table = nftquery.Table{Family: unix.NFPROTO_IPV4, Name: "router"}

const deleteTables = "add table ip router\ndelete table ip router\nadd table ip6 router\ndelete table ip6 router\n"

// syncRules loads a script, or deletes the tables if it is empty. It reports whether it replaced
// rules under which connections may have been tracked.
func (r *router) syncRules(ctx context.Context, script string, known bool) (replaced bool, err error) {
	loaded := r.rules != ""
	if known && script == r.rules {
		return false, nil
	}
	if !known {
		chains, err := ipv4Table.Chains(r.ns)
		if err != nil {
			return false, err
		}
		loaded = len(chains) > 0
	}
	switch {
	case script != "":
		if _, err = r.ns.Nft(ctx, script); err == nil {
			// A host sees a connection from its middle after a migration, and cannot check its window.
			err = r.ns.Sysctl("netfilter/nf_conntrack_tcp_loose=1", "netfilter/nf_conntrack_tcp_be_liberal=1")
		}
	case loaded:
		_, err = r.ns.Nft(ctx, deleteTables)
	}
	r.rules = script
	return loaded, err
}

// set is the elements of an anonymous set or map.
type set []string

func (s set) String() string { return "{ " + strings.Join(s, ", ") + " }" }

// add appends an element.
func (s *set) add(format string, args ...any) { *s = append(*s, fmt.Sprintf(format, args...)) }

// ruleWriter renders a script.
type ruleWriter struct{ strings.Builder }

// rule writes a rule, unless one of its sets is empty. nftables has no empty anonymous sets, and a
// lookup in one would match nothing.
func (w *ruleWriter) rule(format string, args ...any) {
	for _, arg := range args {
		if s, ok := arg.(set); ok && len(s) == 0 {
			return
		}
	}
	fmt.Fprintf(w, "\t\t"+format+"\n", args...)
}

// chain writes a chain. It is a base chain if hook is not empty.
func (w *ruleWriter) chain(name, hook string, rules func(*ruleWriter)) {
	fmt.Fprintf(w, "\tchain %s {\n", name)
	if hook != "" {
		w.rule("type %s; policy accept;", hook)
	}
	rules(w)
	w.WriteString("\t}\n")
}

// ruleset is the values that a router's rules refer to.
type ruleset struct {
	*layout
	links       set // of all external ports
	gatewayLink set
	plainLink   set // the gateway port, if SNAT is off
	own         set // the IPv4 addresses of all external ports
	held        set // the floating IPs
	internal4   set
	internal6   set
	foreign4    set // sources that are not the router's, whatever its subnets and routes are
	foreign6    set
	routable6   set

	inward, outward set // floating IP to fixed address, and the reverse
	selfCalls       set // fixed address . its own floating IP
	tracked         set // the fixed addresses of floating IPs and forwardings
	relayed         set // the targets of forwardings that have a floating IP

	linkMarks, floatingMarks, fixedMarks set
}

func (l *layout) ruleset() *ruleset {
	r := &ruleset{layout: l}
	for _, p := range l.externalPorts() {
		r.links.add("%q", p.name)
		r.linkMarks.add("%q : %#x", p.name, p.index)
		for _, a := range p.addresses {
			if a.Is4() {
				r.own.add("%s", a)
			}
		}
	}
	if l.gateway != nil {
		r.gatewayLink.add("%q", l.gateway.name)
		if !l.SNAT {
			r.plainLink = r.gatewayLink
		}
	}
	for _, p := range l.internal {
		if isIPv6(p) {
			r.internal6.add("%s", p)
		} else {
			r.internal4.add("%s", p)
		}
	}
	for _, p := range l.foreign() {
		if isIPv6(p) {
			r.foreign6.add("%s", p)
		} else {
			r.foreign4.add("%s", p)
		}
	}
	for _, p := range outermost(l.Routable) {
		r.routable6.add("%s", p)
	}
	sources := l.sources()
	for _, f := range l.floating {
		r.held.add("%s", f.Address)
		r.floatingMarks.add("%s : %#x", f.Address, markOutbound|f.index)
		if f.Fixed.IsValid() {
			r.inward.add("%s : %s", f.Address, f.Fixed)
			r.selfCalls.add("%s . %s", f.Fixed, f.Address)
			r.tracked.add("%s", f.Fixed)
		}
		if sources[f.Fixed] == f.Address {
			r.outward.add("%s : %s", f.Fixed, f.Address)
			r.fixedMarks.add("%s : %#x", f.Fixed, markOutbound|f.index)
		}
		for _, forwarding := range f.Forwardings {
			r.tracked.add("%s", forwarding.Fixed)
			if slices.Contains(l.Translated, forwarding.Fixed) {
				r.relayed.add("%s . %s", f.Address, forwarding.Fixed)
			}
		}
	}
	for _, s := range []*set{&r.tracked, &r.relayed} {
		slices.Sort(*s)
		*s = slices.Compact(*s)
	}
	return r
}

// foreign returns the prefixes of other projects and of the external network, sorted and disjoint.
func (l *layout) foreign() []netip.Prefix {
	all := slices.Clone(l.Foreign)
	for _, s := range l.External {
		all = append(all, s.Prefix.Masked())
	}
	return outermost(all)
}

// outermost returns the prefixes that lie within no other, sorted.
func outermost(all []netip.Prefix) (result []netip.Prefix) {
	for _, p := range slices.SortedFunc(slices.Values(all), netip.Prefix.Compare) {
		if len(result) == 0 || !result[len(result)-1].Contains(p.Addr()) {
			result = append(result, p)
		}
	}
	return result
}

// sources maps fixed addresses to the floating IPs that their own connections leave by.
func (l *layout) sources() map[netip.Addr]netip.Addr {
	sources := map[netip.Addr]netip.Addr{}
	for _, f := range slices.Backward(l.floating) {
		if f.Fixed.IsValid() {
			sources[f.Fixed] = f.Address
		}
	}
	return sources
}

// script returns the router's nftables rules. A router without an external port here needs none.
//
// The script always declares the same chains and has no named sets. Flushing the tables therefore
// replaces everything, while the hooks stay registered.
func (l *layout) script() string {
	if l.gateway == nil && len(l.floating) == 0 {
		return ""
	}
	r, w := l.ruleset(), &ruleWriter{}
	w.WriteString("add table ip router\nflush table ip router\ntable ip router {\n")
	w.chain("from_outside", "", r.fromOutside)
	w.chain("track", "filter hook prerouting priority raw", r.track)
	w.chain("destination_nat", "nat hook prerouting priority dstnat", r.destinationNAT)
	w.chain("select_port", "filter hook prerouting priority filter", r.selectPort)
	w.chain("input", "filter hook input priority filter", func(w *ruleWriter) {
		// The router must not answer a stray packet of a translated connection with a reset.
		w.rule("iifname %s ct state invalid drop", r.links)
	})
	w.chain("source_nat", "nat hook postrouting priority srcnat", r.sourceNAT)
	w.chain("to_outside", "", r.toOutside)
	w.chain("egress", "filter hook postrouting priority srcnat + 10", func(w *ruleWriter) {
		w.rule("oifname %s goto to_outside", r.links)
	})
	w.WriteString("}\nadd table ip6 router\nflush table ip6 router\ntable ip6 router {\n")
	w.chain("forward", "filter hook forward priority filter", r.forwardIPv6)
	w.WriteString("}\n")
	return w.String()
}

// track decides which packets connection tracking sees.
func (r *ruleset) track(w *ruleWriter) {
	w.rule("iifname %s goto from_outside", r.links)
	w.rule("ip daddr %s notrack accept", r.internal4)
	if !r.Transit.IsGateway {
		w.rule("ip daddr %s notrack accept", relayAddress)
	}
	if r.gateway == nil || !r.SNAT {
		w.rule("ip saddr %s accept", r.tracked)
		w.rule("notrack")
	}
}

// fromOutside filters what arrives at an external port, before translation.
func (r *ruleset) fromOutside(w *ruleWriter) {
	if r.SNAT {
		w.rule("ip saddr %s drop", r.internal4)
	} else { // guests call floating IPs under their own addresses
		w.rule("iifname %s ip saddr %s drop", r.gatewayLink, r.internal4)
	}
	w.rule("ip daddr %s accept", r.own)
	w.rule("iifname %s ip daddr %s notrack accept", r.plainLink, r.internal4)
	w.rule("drop")
}

func (r *ruleset) destinationNAT(w *ruleWriter) {
	w.rule("ip saddr . ip daddr %s dnat to ip daddr map %s", r.selfCalls, r.inward)
	w.rule("iifname != %s accept", r.links)
	w.rule("dnat to ip daddr map %s", r.inward)
	for _, f := range r.floating {
		for _, each := range f.Forwardings {
			w.rule("ip daddr %s %s", f.Address, forwardingRule(each))
		}
	}
}

func forwardingRule(f spec.Forwarding) string {
	protocol := "tcp"
	if f.UDP {
		protocol = "udp"
	}
	ports := strconv.Itoa(int(f.ExternalFirst))
	if f.ExternalLast > f.ExternalFirst {
		ports += "-" + strconv.Itoa(int(f.ExternalLast))
	}
	rule := fmt.Sprintf("%s dport %s dnat to %s", protocol, ports, f.Fixed)
	switch {
	case f.InternalLast <= f.InternalFirst:
		return fmt.Sprintf("%s:%d", rule, f.InternalFirst)
	case f.InternalFirst == f.ExternalFirst:
		return rule
	}
	var shifted set // nftables cannot add an offset to a port
	for port := int(f.ExternalFirst); port <= int(f.ExternalLast); port++ {
		shifted.add("%d : %d", port, internalPortOf(f, uint16(port)))
	}
	return fmt.Sprintf("%s : %s dport map %s", rule, protocol, shifted)
}

func internalPortOf(f spec.Forwarding, external uint16) uint16 {
	if f.InternalLast <= f.InternalFirst {
		return f.InternalFirst
	}
	return f.InternalFirst + (external - f.ExternalFirst)
}

// resumable matches the invalid packets that a floating IP translates without a connection entry.
// After a migration, connection tracking picks up a connection from any packet but these: TCP
// packets with FIN, RST or SYN-ACK, and echo replies.
var resumable = []string{"ct state invalid meta l4proto tcp", "ct state invalid icmp type echo-reply"}

// selectPort marks a packet with the external port by which it, or the ICMP error for it, leaves.
func (r *ruleset) selectPort(w *ruleWriter) {
	for _, match := range resumable {
		w.rule("%s iifname %s ip daddr set ip daddr map %s", match, r.links, r.inward)
	}
	w.rule("meta mark set iifname map %s accept", r.linkMarks)
	w.rule("ct direction reply meta mark set ct original ip daddr map %s accept", r.floatingMarks)
	w.rule("ip daddr %s meta mark set %#x", r.held, markOutbound)
	w.rule("ct state untracked accept")
	if address := r.gatewayAddress(); address.IsValid() {
		w.rule("ct direction original ip daddr %s accept", address)
	}
	w.rule("meta mark set ip saddr map %s", r.fixedMarks)
}

func (r *ruleset) sourceNAT(w *ruleWriter) {
	w.rule("ct status dnat ct original ip daddr . ip daddr %s snat to %s", r.relayed, relayAddress)
	// A reply to an internal address would not come back through this host.
	w.rule("ct status dnat ip saddr %s snat to ct original ip daddr", r.internal4)
	w.rule("oifname != %s accept", r.links)
	w.rule("ip saddr %s accept", r.own)
	w.rule("snat to ip saddr map %s", r.outward)
	switch address := r.gatewayAddress(); {
	case !address.IsValid():
	case r.SNAT:
		w.rule("snat to %s", address)
	default: // unchanged, the packet would match its own entry when it comes back in
		w.rule("ip daddr %s snat to %s", r.held, address)
	}
}

// toOutside lets no packet out whose source is not the router's.
func (r *ruleset) toOutside(w *ruleWriter) {
	for _, match := range resumable {
		w.rule("%s ip saddr set ip saddr map %s", match, r.outward)
	}
	w.rule("ip saddr %s accept", r.own)
	w.rule("ip saddr %s drop", r.foreign4)
	w.rule("oifname %s ip saddr %s accept", r.plainLink, r.internal4)
	w.rule("drop")
}

// forwardIPv6 admits packets between internal and other addresses only.
func (r *ruleset) forwardIPv6(w *ruleWriter) {
	w.rule("iifname %s ip6 saddr %s drop", r.links, r.internal6)
	w.rule("iifname %s ip6 daddr %s accept", r.links, r.internal6)
	w.rule("iifname %s drop", r.links)
	w.rule("oifname %s ip6 saddr %s drop", r.links, r.foreign6)
	w.rule("oifname %s ip6 saddr %s ip6 saddr %s accept", r.links, r.internal6, r.routable6)
	w.rule("oifname %s drop", r.links)
}
