package rest

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// ShownAddresses returns a port's addresses in the order of responses: IPv4 first, and then by their
// text, as Neutron sorts them. The stored order depends on the IDs of subnets. Do not change the result.
func ShownAddresses(p *cluster.Port) []cluster.FixedIP {
	if len(p.FixedIPs) < 2 {
		return p.FixedIPs
	}
	colons := func(ip cluster.FixedIP) int { return min(strings.Count(ip.Address, ":"), 1) }
	return slices.SortedFunc(slices.Values(p.FixedIPs), func(a, b cluster.FixedIP) int {
		return cmp.Or(colons(a)-colons(b), strings.Compare(a.Address, b.Address))
	})
}
