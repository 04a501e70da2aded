// Package trace follows the first packet of a connection and its reply through the networks of a
// view, and says what stops them. It is pure: it sends nothing, so it knows neither the guests' own
// firewalls and routes nor the physical network.
//
// TestTrace_AgreesWithTheKernel in node/network compares its answers with real connections.
package trace

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
)

// The numbers of the protocols that can be traced.
const (
	ICMP   = 1 // an echo request, also for IPv6
	TCP    = 6
	UDP    = 17
	icmpv6 = 58
)

// maxRouters is how many routers a packet may pass before it counts as caught in a loop.
const maxRouters = 16

// Request says which packet to follow.
type Request struct {
	From     *cluster.Instance
	To       netip.Addr
	Protocol int
	Port     int // of TCP and UDP

	// Target is the port that To stands for, if one is meant. Several networks can have one address.
	Target *cluster.Port

	// Admin may see nodes and all projects. Otherwise the trace names only what Project owns.
	Admin   bool
	Project cluster.ProjectID
}

// Verdict is how a trace ends.
type Verdict string

// The verdicts.
const (
	Delivered Verdict = "delivered"
	Dropped   Verdict = "dropped"
	Partial   Verdict = "partial" // it depends on the member that a load balancer chooses
	Leaves    Verdict = "leaves"  // the packet goes where the trace cannot follow it
)

// Result is the path of a packet.
type Result struct {
	Steps   []string `json:"steps"`
	Verdict Verdict  `json:"verdict"`
	Reason  string   `json:"reason"`
}

// tracer is a packet on its way.
type tracer struct {
	Request
	view    *cluster.View
	steps   []string
	first   cluster.PortID // that the server sends from
	sender  cluster.PortID // first, or the port of a load balancer or of the server that replies
	source  netip.Addr
	routers int
	remotes map[remoteSet][]netip.Prefix // see remoteAddresses

	isReply      bool
	balanced     bool          // a load balancer has sent it
	translations []translation // that its reply must undo, in order
}

// Follow traces a packet.
func Follow(view *cluster.View, r Request) Result {
	t := &tracer{Request: r, view: view, steps: []string{}}
	result := t.send()
	result.Steps = t.steps
	return result
}

func (t *tracer) step(format string, args ...any) {
	t.steps = append(t.steps, fmt.Sprintf(format, args...))
}

func end(v Verdict, format string, args ...any) Result {
	return Result{Verdict: v, Reason: fmt.Sprintf(format, args...)}
}

func (t *tracer) sees(owner cluster.ProjectID) bool { return t.Admin || owner == t.Project }

// on names a node for administrators.
func (t *tracer) on(id cluster.NodeID) string {
	if n, ok := t.view.Node(id); ok && t.Admin {
		return " on node " + n.Name
	}
	return ""
}

// label names a resource by its name or, without one, by its ID.
func label[ID ~string](name string, id ID) string { return fmt.Sprintf("%q", cmp.Or(name, string(id))) }

func parseAddress(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a
}

func contains(prefix string, a netip.Addr) bool {
	p, err := netip.ParsePrefix(prefix)
	return err == nil && p.Masked().Contains(a)
}

// route is the best of several routes to the packet's destination.
type route struct {
	found bool
	bits  int
	port  *cluster.Port // that the packet leaves by
	from  netip.Addr    // that port's address
	next  netip.Addr
}

// consider takes a route if it is more specific than the best so far.
func (r *route) consider(prefix string, to netip.Addr, candidate route) {
	p, err := netip.ParsePrefix(prefix)
	if err == nil && p.Masked().Contains(to) && candidate.next.IsValid() && (!r.found || p.Bits() > r.bits) {
		*r = candidate
		r.found, r.bits = true, p.Bits()
	}
}

// defaultRoute returns the prefix of all addresses of a's IP version.
func defaultRoute(a netip.Addr) string { return netip.PrefixFrom(a, 0).Masked().String() }
