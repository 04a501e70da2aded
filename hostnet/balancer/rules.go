package balancer

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	tableName = "kilonova_balancer"

	// hashSeed is fixed, so a client gets the same member after a reload and on another host.
	hashSeed = 0x6b6e

	// longestTimeout stands for no timeout. The kernel keeps one in 31 bits of milliseconds.
	longestTimeout = 24 * 24 * time.Hour

	// A closed connection holds one of a member's 64,512 source ports for timeWait seconds, as long as
	// a Linux member keeps it in TIME_WAIT. That suffices for slowRate connections a second. Those
	// beyond hold their port for briefTimeWait: meeting the member's TIME_WAIT costs a new connection
	// one retransmission, whereas it would fail without a port.
	timeWait      = 60
	briefTimeWait = 5
	slowRate      = 500
)

// ruleset is the nftables table of one load balancer.
type ruleset struct {
	family  string   // "ip" or "ip6"
	text    string   // the body of the table
	objects []object // in the order of their declaration
	targets []target
}

// object is a named thing in the table.
type object struct{ kind, name string }

// ruleWriter builds a ruleset.
type ruleWriter struct {
	ruleset
	body strings.Builder
}

// declare adds an object, unless it is there already.
func (w *ruleWriter) declare(kind, name string, lines ...string) {
	if o := (object{kind, name}); !slices.Contains(w.objects, o) {
		w.objects = append(w.objects, o)
		fmt.Fprintf(&w.body, "\t%s %s {\n\t\t%s\n\t}\n", kind, name, strings.Join(lines, "\n\t\t"))
	}
}

// render returns the rules of a load balancer. failed are the sorted IDs of its failed members.
func render(s *spec.Balancer, failed []string) *ruleset {
	w, vip := &ruleWriter{ruleset: ruleset{family: "ip"}}, s.Address.Addr()
	redirects := "icmp type redirect drop" // forwarding in and out of one link would cause them
	input := []string{"type filter hook input priority filter; policy drop;", "ct state established,related accept", `iif "lo" accept`}
	if vip.Is6() {
		w.family, redirects = "ip6", "icmpv6 type nd-redirect drop"
		input = append(input, "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-query } accept")
	}
	input = append(input, "meta l4proto tcp ct state invalid reject with tcp reset")
	prerouting := []string{"type nat hook prerouting priority dstnat;", fmt.Sprintf("%s daddr != %s accept", w.family, vip)}
	countIn := []string{"type filter hook prerouting priority mangle;", "ct direction reply accept"}
	countOut := []string{"type filter hook postrouting priority srcnat + 1;", "ct direction original accept"}
	for _, l := range s.Listeners {
		protocol, refusal := "tcp", "reject with tcp reset"
		if l.UDP {
			protocol, refusal = "udp", "reject"
		}
		chain := fmt.Sprintf("%s_%d", protocol, l.Port)
		w.declare("chain", chain, slices.Concat(w.admission(chain, l), []string{w.count(countedConnections, l)}, w.choice(s, l, protocol, failed))...)
		countIn = append(countIn, fmt.Sprintf("%s dport %d %s accept", protocol, l.Port, w.count(countedIn, l)))
		countOut = append(countOut, fmt.Sprintf("%s sport %d %s accept", protocol, l.Port, w.count(countedOut, l)))
		if !l.UDP { // HAProxy keeps its connections, also after the kernel has taken the listener over
			w.targets = append(w.targets, target{service{false, l.Port}, netip.AddrPortFrom(vip, l.Port)})
		}
		if l.Proxy != nil {
			refusal = fmt.Sprintf("%s daddr %s accept", w.family, vip)
		}
		prerouting = append(prerouting, fmt.Sprintf("%s dport %d goto %s", protocol, l.Port, chain))
		// What a listener did not translate arrives at the input hook.
		input = append(input, fmt.Sprintf("%s dport %d %s", protocol, l.Port, refusal))
	}
	w.declare("chain", "prerouting", prerouting...)
	w.declare("chain", "input", input...)
	w.declare("chain", "count_in", countIn...)
	w.declare("chain", "count_out", countOut...)
	w.declare("chain", "forward", "type filter hook forward priority filter; policy drop;", "ct status dnat accept")
	w.declare("chain", "output", "type filter hook output priority filter;", redirects)
	w.declare("chain", "postrouting", "type nat hook postrouting priority srcnat;", fmt.Sprintf("ct status dnat snat to %s", vip))
	w.text = w.body.String()
	return &w.ruleset
}

// count returns the statement that adds a packet to one of a listener's counters.
func (w *ruleWriter) count(what string, l spec.Listener) string {
	name := counterName(what, l)
	w.declare("counter", name, "packets 0 bytes 0")
	return fmt.Sprintf("counter name %q", name)
}

// admission returns the rules that apply a listener's limits to a new connection. The objects that
// they use hold state about connections, so their names change only with their settings.
func (w *ruleWriter) admission(chain string, l spec.Listener) []string {
	var rules []string
	if len(l.Allowed) > 0 {
		rules = append(rules, fmt.Sprintf("%s saddr != { %s } drop", w.family, strings.Join(outermost(l.Allowed), ", ")))
	}
	if l.ConnectionLimit > 0 && l.Proxy == nil {
		name := fmt.Sprintf("limit_%s_%d", chain, l.ConnectionLimit)
		w.declare("set", name, "type inet_proto; size 2; flags dynamic;")
		rules = append(rules, fmt.Sprintf("add @%s { meta l4proto ct count over %d } accept", name, l.ConnectionLimit))
	}
	return rules
}

// timeouts returns the rules that set the timeouts of a new TCP connection to one of the members.
func (w *ruleWriter) timeouts(l spec.Listener, members []spec.Member) []string {
	if l.UDP || l.Proxy != nil {
		return nil
	}
	idle, connect := seconds(l.IdleTimeout), seconds(l.ConnectTimeout)
	set := func(closed int) string {
		name := fmt.Sprintf("timeout_%d_%d_%d", idle, connect, closed)
		w.declare("ct timeout", name, fmt.Sprintf("protocol tcp; policy = { established: %d, syn_sent: %d, time_wait: %d, close: %d };",
			idle, connect, closed, min(closed, 10)))
		return fmt.Sprintf("ct timeout set %q", name)
	}
	total, heaviest := 0, 1
	for _, m := range members {
		total, heaviest = total+m.Weight, max(heaviest, m.Weight)
	}
	rate := slowRate * max(total, 1) / heaviest // at which the busiest member gets slowRate
	return []string{set(timeWait), fmt.Sprintf("limit rate over %d/second burst %[1]d packets %s", rate, set(briefTimeWait))}
}

// choice returns the rules that translate a listener's new connections, and records its targets.
func (w *ruleWriter) choice(s *spec.Balancer, l spec.Listener, protocol string, failed []string) []string {
	i := slices.IndexFunc(s.Pools, func(p spec.Pool) bool { return p.ID == l.Pool })
	if i < 0 {
		return []string{"accept"}
	}
	var healthy []spec.Member
	for _, m := range s.Pools[i].Members {
		if _, down := slices.BinarySearch(failed, m.ID); !down {
			healthy = append(healthy, m)
			w.targets = append(w.targets, target{service{l.UDP, l.Port}, m.Address})
		}
	}
	members := eligible(healthy)
	if len(members) == 0 || l.Proxy != nil {
		return append(w.timeouts(l, nil), "accept") // the objects stay for the connections that exist
	}
	chain := fmt.Sprintf("pool_%s_%d", protocol, i)
	if !slices.Contains(w.objects, object{"chain", chain}) { // listeners can share a pool
		w.declare("chain", chain, w.translation(protocol, s.Pools[i].Algorithm, members))
	}
	return append(w.timeouts(l, members), "goto "+chain)
}

func (w *ruleWriter) translation(protocol string, algorithm spec.Algorithm, members []spec.Member) string {
	var table []netip.AddrPort
	var selector string
	switch algorithm {
	case spec.HashSourceIP:
		table, selector = hashTable(members), fmt.Sprintf("jhash %s saddr mod %d seed %#x", w.family, slots, hashSeed)
	case spec.HashSourceIPPort:
		table, selector = hashTable(members), fmt.Sprintf("jhash %s saddr . %s sport mod %d seed %#x", w.family, protocol, slots, hashSeed)
	default:
		table = roundRobinTable(members)
		selector = fmt.Sprintf("numgen inc mod %d", len(table))
	}
	elements := make([]string, len(table))
	for i, member := range table {
		elements[i] = fmt.Sprintf("%d : %s . %d", i, member.Addr().WithZone(""), member.Port())
	}
	return fmt.Sprintf("meta l4proto %s dnat %s addr . port to %s map { %s }", protocol, w.family, selector, strings.Join(elements, ", "))
}

// outermost returns the prefixes that lie in no other, because nft refuses overlapping intervals.
func outermost(prefixes []netip.Prefix) []string {
	var texts []string
	var last netip.Prefix
	for _, p := range slices.SortedFunc(slices.Values(prefixes), netip.Prefix.Compare) {
		if !last.Contains(p.Addr()) {
			last = p
			texts = append(texts, p.Masked().String())
		}
	}
	return texts
}

func seconds(timeout time.Duration) int64 {
	if timeout <= 0 || timeout > longestTimeout {
		timeout = longestTimeout
	}
	return int64((timeout + time.Second - 1) / time.Second)
}

// declaration matches an object in the output of "nft list table".
var declaration = lazyregexp.New(`(?m)^\t(chain|set|counter|ct timeout) (\w+) \{`)

// loadRules replaces the rules in one transaction. It keeps the objects that next also has, and
// with them the timeouts and the counts of existing connections. old is nil if it is unknown.
func loadRules(ctx context.Context, ns *netns.Namespace, old, next *ruleset) error {
	table := next.family + " " + tableName
	if old == nil {
		listing, err := ns.Nft(ctx, "list ruleset "+next.family+"\n")
		if err != nil {
			return err
		}
		_, listing, _ = strings.Cut(listing, "table "+table+" {")
		listing, _, _ = strings.Cut(listing, "\n}")
		old = &ruleset{}
		for _, match := range declaration.FindAllStringSubmatch(listing, -1) {
			old.objects = append(old.objects, object{match[1], match[2]})
		}
	}
	var script strings.Builder
	fmt.Fprintf(&script, "add table %s\nflush table %[1]s\n", table)
	for _, o := range old.objects {
		if !slices.Contains(next.objects, o) {
			fmt.Fprintf(&script, "delete %s %s %s\n", o.kind, table, o.name)
		}
	}
	fmt.Fprintf(&script, "table %s {\n%s}\n", table, next.text)
	_, err := ns.Nft(ctx, script.String())
	return err
}
