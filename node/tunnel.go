package node

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/ipsec"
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

// buildsNetworks reports whether the node is meant to build networks in its kernel.
func (c *Config) buildsNetworks() bool {
	return !c.Witness && (!c.Hypervisor.Simulated() || c.Hypervisor.Sim.Networks)
}

// lacksESP reports whether the node would build tunnels that its kernel cannot encrypt.
func (c *Config) lacksESP() bool {
	bind, _ := netip.ParseAddr(c.Bind) // Validate refuses a bad address.
	return c.buildsNetworks() && ipsec.KernelLacksESP(cmp.Or(c.TunnelAddress, bind).Unmap().Is6())
}
