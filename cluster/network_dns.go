package cluster

import (
	"cmp"
	"strings"
)

// DefaultDNSDomain is the domain of the ports of a network that has none of its own.
const DefaultDNSDomain = "openstack.internal"

// Domain returns the DNS domain of the network's ports, in lower case and without a final dot.
func (n *Network) Domain() string {
	return cmp.Or(strings.TrimSuffix(n.DNSDomain, "."), DefaultDNSDomain)
}

// PortName returns the name of a port within its network's domain, as one DNS label in lower case.
// It is the port's dns_name, or else the host name of its instance. It is empty if the port has
// neither.
func (v *View) PortName(p *Port) string {
	name := p.DNSName
	if in, ok := v.t.instances.Get(InstanceID(p.Device)); ok && name == "" {
		name = in.Spec.Hostname
	}
	label, _, _ := strings.Cut(name, ".")
	return strings.ToLower(label)
}
