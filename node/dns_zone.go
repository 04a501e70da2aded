package node

import (
	"net/netip"

	"github.com/kilonova/kilonova/node/dnszone"
)

const dnsPort = 53

func (n *node) newDNSZone() *dnszone.Publisher {
	address, _ := netip.ParseAddr(n.cfg.Bind) // Validate has refused a bad one.
	return &dnszone.Publisher{Address: netip.AddrPortFrom(address, dnsPort), Latest: n.state.Latest, Log: n.cfg.Log}
}
