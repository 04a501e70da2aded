package node

import (
	"fmt"

	"github.com/kilonova/kilonova/internal/hostnet"
)

// The limits of --tunnel-mtu: the datagram that every IPv4 host must accept, and the largest one.
const minTunnelMTU, maxTunnelMTU = 576, 65535

func (c *Config) validateTunnel() error {
	c.TunnelAddress = c.TunnelAddress.Unmap()
	if a := c.TunnelAddress; a.IsValid() && (a.Zone() != "" || !a.IsGlobalUnicast() && !(a.Is4() && a.IsLinkLocalUnicast())) {
		return fmt.Errorf("--tunnel-address %s is not an address that other nodes can reach: use an address of this machine", a)
	}
	if c.TunnelMTU != 0 && (c.TunnelMTU < minTunnelMTU || c.TunnelMTU > maxTunnelMTU) {
		return fmt.Errorf("--tunnel-mtu %d is not between %d and %d", c.TunnelMTU, minTunnelMTU, maxTunnelMTU)
	}
	return nil
}

// checkTunnelAddress refuses a mistyped address at enrolment. A running node only reports it,
// because the interface may come up later.
func (c *Config) checkTunnelAddress() error {
	if c.TunnelAddress.IsValid() && !hostnet.HasAddress(c.TunnelAddress) {
		return fmt.Errorf("--tunnel-address %s is not an address of this machine", c.TunnelAddress)
	}
	return nil
}
