package clusterapi

import (
	"cmp"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxFallbackAddresses is enough for a majority of the voters of any cluster.
const maxFallbackAddresses = 7

// FallbackAddresses returns the IP addresses of a few nodes that a client can try when its node is
// down. Voters are chosen first, because one of them is up whenever the cluster works. The result
// is sorted, so it reveals no node's role.
func FallbackAddresses(view *cluster.View, members map[cluster.NodeID]Member) []string {
	nodes := slices.DeleteFunc(slices.Collect(view.Nodes()), func(n *cluster.Node) bool { return view.WasRemoved(n.ID) })
	rank := func(n *cluster.Node) int {
		if members[n.ID].Voter {
			return 0
		}
		return 1
	}
	slices.SortFunc(nodes, func(a, b *cluster.Node) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.ID, b.ID)) })
	addresses := []string{}
	for _, n := range nodes[:min(len(nodes), maxFallbackAddresses)] {
		addresses = append(addresses, n.Address)
	}
	slices.Sort(addresses)
	return addresses
}

var ListAddresses = route("GET /addresses", forGrantees, classRead, (*call).listAddresses,
	spec{reply: "addresses", summary: "List addresses to try when a node is down", doc: "#addresses"})

// listAddresses tells a client where else it can reach the API. A cluster behind a proxy, a name or
// a virtual address keeps its hosts' addresses from members: they get the list only if they
// already use the address of a node.
func (c *call) listAddresses() ([]string, error) {
	addresses := []string{}
	if c.admin || calledByNodeAddress(c.r, c.view) {
		addresses = FallbackAddresses(c.view, c.Members.Members())
	}
	return addresses, nil
}

func calledByNodeAddress(r *http.Request, view *cluster.View) bool {
	base, err := url.Parse(rest.BaseURL(r))
	if err != nil {
		return false
	}
	called, err := netip.ParseAddr(base.Hostname())
	if err != nil {
		return false
	}
	for n := range view.Nodes() {
		if address, _ := netip.ParseAddr(n.Address); address == called {
			return true
		}
	}
	return false
}
