// Package neighbors limits how many entries a router or a load balancer adds to the kernel's
// neighbour tables.
//
// All namespaces share those tables, and every address that is looked up takes an entry, also if
// nobody has it. A scan of one subnet could therefore keep the whole host from resolving addresses
// (RFC 6583). The guard limits the number of unknown next hops, and never the packets to one of them,
// so addresses that the cluster does not know keep their full speed.
package neighbors

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// The limits for each IP version.
const (
	// MaxPending is how many unknown next hops can be tried within five seconds, which is longer than
	// the kernel waits for an answer.
	MaxPending = 256

	// maxAnswered is how many of those that have answered are remembered, for an hour after their last
	// use. A scan does not affect them.
	maxAnswered = 4096
)

const table = "inet neighbors"

// rules replaces the table's rules and empties its sets of known addresses. The other sets stay.
var rules = "add table " + table + "\nflush table " + table + "\ntable " + table + " {\n" +
	forBoth(fmt.Sprintf(`	set known_$IP { type $TYPE; }
	set pending_$IP { type $TYPE; size %d; flags dynamic, timeout; timeout 5s; }
	set answered_$IP { type $TYPE; size %d; flags dynamic, timeout; timeout 1h; }
`, MaxPending, maxAnswered)) + `	chain receive {
		type filter hook prerouting priority -310
` + forBoth(`		$IP saddr @pending_$IP update @answered_$IP { $IP saddr } delete @pending_$IP { $IP saddr }
`) + `	}
	chain send {
		type filter hook postrouting priority 200; policy drop;
` + forBoth(`		rt $IP nexthop @known_$IP accept
		rt $IP nexthop @answered_$IP update @answered_$IP { rt $IP nexthop } accept
`) + `		oif "lo" accept
		ip daddr 224.0.0.0/4 accept
		ip6 daddr ff00::/8 accept
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255 accept
` + forBoth(`		update @pending_$IP { rt $IP nexthop } accept
`) + "\t}\n}\n" + forBoth("flush set "+table+" known_$IP\n")

// forBoth returns a text once for each IP version.
func forBoth(text string) string {
	return strings.NewReplacer("$IP", "ip", "$TYPE", "ipv4_addr").Replace(text) +
		strings.NewReplacer("$IP", "ip6", "$TYPE", "ipv6_addr").Replace(text)
}

// Guard is the rules of one namespace. The zero value does not know what the kernel has. It is not
// safe for concurrent use.
type Guard struct {
	known map[netip.Addr]bool // those in the kernel; nil: unknown
}

// Apply loads the rules, or changes their known addresses, which are not limited. It runs nft only
// if something has changed. Invalid addresses are ignored.
func (g *Guard) Apply(ctx context.Context, ns *netns.Namespace, known []netip.Addr) error {
	have, want := g.known, make(map[netip.Addr]bool, len(known))
	for _, a := range known {
		if a.IsValid() {
			want[a.WithZone("")] = true
		}
	}
	script := elements("delete", have, want) + elements("add", want, have)
	if have == nil {
		script = rules + script
	}
	if script == "" {
		return nil
	}
	g.known = nil
	if _, err := ns.Nft(ctx, script); err != nil {
		return fmt.Errorf("limit neighbour lookups: %w", err)
	}
	g.known = want
	return nil
}

// elements returns the commands that add or delete some addresses.
func elements(verb string, addresses, except map[netip.Addr]bool) (script string) {
	bySet := map[string][]string{}
	for a := range addresses {
		set := "known_ip6"
		if a.Is4() {
			set = "known_ip"
		}
		if !except[a] {
			bySet[set] = append(bySet[set], a.String())
		}
	}
	for set, list := range bySet {
		script += fmt.Sprintf("%s element %s %s { %s }\n", verb, table, set, strings.Join(list, ", "))
	}
	return script
}
