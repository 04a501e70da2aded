package compute

import (
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// chooseConfigDrive leaves out the config drive of a server whose request declines it, if the guest
// can configure itself by DHCP and the metadata service on its first NIC.
//
// A server on a flat network always gets the drive. Clients such as Ansible send false by default,
// their guests may depend on the drive.
func (o *order) chooseConfigDrive() error {
	if o.want.ConfigDrive == nil || bool(*o.want.ConfigDrive) || len(o.nics) == 0 {
		return nil
	}
	for i, n := range o.nics {
		network, fixed := n.network, n.fixed
		if p, ok := o.View.Port(n.existing); ok {
			network, _ = o.View.Network(p.Network)
			fixed = p.FixedIPs
			if i == 0 && len(fixed) == 0 {
				return nil
			}
		}
		if network == nil || network.Type == cluster.NetworkFlat || i == 0 && !o.leasesIPv4(network, fixed) {
			return nil
		}
	}
	o.spec.NoDrive = true
	return nil
}

// leasesIPv4 reports whether a port will get its IPv4 address by DHCP, whichever of the possible
// subnets the address is from.
func (o *order) leasesIPv4(network *cluster.Network, fixed []cluster.FixedIP) bool {
	found := false
	for s := range o.View.SubnetsOf(network.ID) {
		prefix, err := netip.ParsePrefix(s.CIDR)
		possible := len(fixed) == 0 || slices.ContainsFunc(fixed, func(f cluster.FixedIP) bool { return f.Subnet == s.ID || f.Subnet == "" })
		if err != nil || !prefix.Addr().Is4() || !possible {
			continue
		}
		if !s.DHCP {
			return false
		}
		found = true
	}
	return found
}
