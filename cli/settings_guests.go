package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/node"
)

// The range of --port-connections.
const minPortConnections, maxPortConnections = 64, 1 << 22

// guestNetworkSettings are the flags that say what guests may use of their host's networking.
type guestNetworkSettings struct {
	flags           *pflag.FlagSet
	hostResolver    bool
	portConnections int
}

func (g *guestNetworkSettings) addFlags(f *pflag.FlagSet) {
	g.flags = f
	f.BoolVar(&g.hostResolver, "dns-host-resolver", false,
		"without --dns-forwarder, forward guests' queries to this host's DNS servers, which may know internal names")
	f.IntVar(&g.portConnections, "port-connections", node.DefaultPortConnections,
		"tracked connections that a guest's port can open, and as many that it can accept; 0 means no limit")
}

func (g *guestNetworkSettings) apply(to *node.Networks) error {
	if n := g.portConnections; n != 0 && (n < minPortConnections || n > maxPortConnections) {
		return fmt.Errorf("--port-connections is %d: want 0, or a number from %d through %d", n, minPortConnections, maxPortConnections)
	}
	to.PortConnections = cmp.Or(g.portConnections, -1)
	if g.flags.Changed("dns-host-resolver") { // An explicit false also overrides the grant host-dns.
		to.HostResolver = &g.hostResolver
	}
	return nil
}
