package services

import (
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// deleteTable deletes the table, whether or not it exists.
const deleteTable = "add table bridge services\ndelete table bridge services\n"

// sharedRules is the part of the table that is the same for every network. A rule with "ether type"
// does not match frames with a VLAN tag, so DHCP on a guest's own VLANs is left alone.
var sharedRules = strings.NewReplacer(
	"$ADDRESSES4", fmt.Sprintf("%s-%s", spec.DNSAddress, spec.MetadataAddress),
	"$ADDRESSES6", fmt.Sprintf("%s-%s", dnsAddress6, spec.MetadataAddress6),
	"$DNS6", fmt.Sprintf("0x%x", dnsAddress6.AsSlice()),
	"$METADATA6", fmt.Sprintf("0x%x", spec.MetadataAddress6.AsSlice()),
	"$ANNOUNCE", fmt.Sprintf("%#x", spec.MarkAnnounce),
	"$UPLINK", spec.UplinkLink,
	"$MAC", spec.ServiceMAC.String(),
).Replace(`table bridge services {
	map requests { type ifname : verdict; }
	map replies { type ifname : verdict; }
	set marks { type ifname . mark; }
	set dhcp4 { type ifname . ether_addr; }
	set dhcp6 { type ifname . ether_addr; }
	set advertised { type ifname; }
	set also_advertised { type ifname; }
	chain admit {
		ether type 0x8100 drop
		iifname vmap @requests
		drop
	}
	chain redirect_request {
		ether daddr set $MAC goto admit
	}
	chain autoconfiguration {
		ether type ip ip daddr 255.255.255.255 udp dport 67 iifname . ether saddr @dhcp4 goto redirect_request
		ether type ip6 ip6 daddr ff02::1:2 udp dport 547 iifname . ether saddr @dhcp6 goto redirect_request
		ether type ip6 icmpv6 type nd-router-solicit iifname @advertised goto redirect_request
		ether type ip6 icmpv6 type nd-router-solicit iifname @also_advertised goto admit
		icmpv6 type nd-neighbor-solicit @th,64,128 $DNS6 goto redirect_request
		icmpv6 type nd-neighbor-solicit @th,64,128 $METADATA6 goto redirect_request
	}
	chain prerouting {
		type filter hook prerouting priority -290
		ip saddr $ADDRESSES4 drop
		ip daddr $ADDRESSES4 goto redirect_request
		meta l4proto tcp meta protocol ip accept
		ip6 saddr $ADDRESSES6 drop
		ip6 daddr $ADDRESSES6 goto redirect_request
		arp saddr ip $ADDRESSES4 drop
		arp daddr ip $ADDRESSES4 goto redirect_request
		meta l4proto { udp, ipv6-icmp } goto autoconfiguration
	}
	chain input {
		type filter hook input priority 0
		iifname . meta mark @marks accept
		drop
	}
	chain output {
		type filter hook output priority 0
		oifname . meta mark @marks oifname vmap @replies
		meta mark $ANNOUNCE oifname != "$UPLINK" accept
		drop
	}
}
`)

// renderRules returns the script that replaces the table in one transaction.
func renderRules(guests []*guest) string {
	var b strings.Builder
	b.WriteString(deleteTable + sharedRules)
	for _, g := range guests {
		link := g.LinkName()
		renderChains(&b, g)
		add := func(set, format string, args ...any) {
			fmt.Fprintf(&b, "add element bridge services %s { %q%s }\n", set, link, fmt.Sprintf(format, args...))
		}
		add("requests", " : goto from_%s", link)
		add("replies", " : goto to_%s", link)
		add("marks", " . %#x", g.mark())
		if len(g.leases4) > 0 {
			add("dhcp4", " . %s", g.MAC)
		}
		if len(g.leases6) > 0 {
			add("dhcp6", " . %s", g.MAC)
		}
		switch {
		case len(g.routers) == 0:
		case hasOtherRouters(g.network): // They must hear the solicitation, too.
			add("also_advertised", "")
		default:
			add("advertised", "")
		}
	}
	return b.String()
}

// renderChains writes the chains for a guest's requests and for the kernel's replies. The packet
// type selects who gets a request: "host" is the kernel, and "other" is the packet socket.
func renderChains(b *strings.Builder, g *guest) {
	link := g.LinkName()
	line := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	line("table bridge services {")
	var learn, recall string
	if g.hasOtherMACs() {
		for _, v := range [][2]string{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} {
			name := v[0] + "_macs_" + link
			line("\tmap %s { type %s : ether_addr; size %d; flags dynamic, timeout; timeout 30s; }", name, v[1], maxOtherMACs)
			learn += fmt.Sprintf("\t\tether saddr != %s add @%s { %s saddr : ether saddr }\n", g.MAC, name, v[0])
			recall += fmt.Sprintf("\t\tether daddr set %s daddr map @%s\n", v[0], name)
		}
	}
	line("\tchain kernel_%s {\n%s\t\tmeta pkttype set host accept\n\t}", link, learn)
	line("\tchain from_%s {", link)
	line("\t\tmeta mark set %#x", g.mark())
	line("\t\ttcp flags & syn == syn %s drop", connectRate.exceeded())
	line("\t\tmeta l4proto tcp %s drop", segmentRate.exceeded())
	line("\t\tmeta l4proto tcp goto kernel_%s", link)
	line("\t\tmeta length > %d drop", maxFrameBytes)
	line("\t\tudp dport 53 %s drop", queryRate.exceeded())
	line("\t\tudp dport 53 meta pkttype set other accept")
	line("\t\t%s drop", controlRate.exceeded())
	line("\t\ticmp type echo-request goto kernel_%s", link)
	line("\t\ticmpv6 type echo-request goto kernel_%s", link)
	line("\t\tmeta pkttype set other accept")
	line("\t}")
	line("\tchain to_%s {\n\t\tether daddr set %s\n%s\t\taccept\n\t}", link, g.MAC, recall)
	line("}")
}
