package cluster

import "slices"

// The limits on a port's extra DHCP options.
const (
	maxDHCPOptions    = 64
	maxDHCPOptionName = 64
)

// checkDHCPOptions checks the sizes of a port's options. The API has checked their syntax.
func checkDHCPOptions(options []DHCPOption) *Error {
	if err := checkAmount("The number of extra DHCP options", int64(len(options)), 0, maxDHCPOptions); err != nil {
		return err
	}
	for _, o := range options {
		if err := firstOf(checkTexts("extra_dhcp_opts", []string{o.Name}, 1, maxDHCPOptionName), checkText("opt_value", o.Value)); err != nil {
			return err
		}
		if o.IPVersion != 4 && o.IPVersion != 6 {
			return InvalidInput("extra_dhcp_opts", "ip_version %d is not 4 or 6.", o.IPVersion)
		}
	}
	return nil
}

// ServesDHCP reports whether the node answers the DHCP requests of its guests on a network.
func (n *Node) ServesDHCP(network *Network) bool {
	return n.Host.Network.Ready && n.Reaches(network) && !slices.Contains(network.NoDHCP, n.ID)
}
