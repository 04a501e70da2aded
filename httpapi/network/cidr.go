package network

import (
	"cmp"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// parseCIDR reads a range. Bits beyond the prefix are dropped, as Neutron does.
func parseCIDR(cidr string, version int) (netip.Prefix, error) {
	p, err := usertext.CIDR(cidr)
	switch {
	case cidr == "":
		return p, cluster.Errorf(cluster.Invalid, "Bad subnets request: a subnetpool must be specified in the absence of a cidr.")
	case err != nil || p.Addr().Is4In6():
		return p, cluster.InvalidInput("cidr", "'%s' is not a valid IP subnet.", clip(cidr))
	case version != 0 && version != ipVersion(p.String()):
		return p, invalid("cidr '%s' does not match the ip_version '%d'", cidr, version)
	}
	return p.Masked(), nil
}

// chooseRange reads the range, subnet pool and default gateway of a new subnet. It leaves the CIDR
// empty if Apply is to choose it from the pool.
func chooseRange(v *cluster.View, c *rest.Caller, a attributes, put *cluster.PutSubnet) error {
	var cidr string
	var version, bits int
	if err := cmp.Or(a.text("cidr", &cidr, maxName), readNumber(a, "ip_version", &version), readNumber(a, "prefixlen", &bits)); err != nil {
		return err
	}
	pool, err := choosePool(v, c, a, version)
	if err != nil {
		return err
	}
	if pool != nil {
		put.Subnet.Pool, version = pool.ID, pool.IPVersion()
	}
	if pool != nil && cidr == "" {
		put.Request = cluster.SubnetRequest{Bits: bits, NoGateway: a.null("gateway_ip")}
		return nil
	}
	prefix, err := parseCIDR(cidr, version)
	if err != nil {
		return err
	}
	if a.has("prefixlen") && !a.null("prefixlen") {
		return invalid("cidr and prefixlen must not be supplied together")
	}
	put.Subnet.CIDR = prefix.String()
	if !a.has("gateway_ip") {
		put.Subnet.Gateway = cluster.DefaultGateway(prefix)
	}
	return nil
}

// applyIPv6Modes reads the modes of a new subnet. Apply checks them.
func applyIPv6Modes(a attributes, n *cluster.Subnet) error {
	return cmp.Or(a.notEmpty("ipv6_address_mode", "ipv6_ra_mode"), read(a, "ipv6_address_mode", &n.AddressMode), read(a, "ipv6_ra_mode", &n.RAMode))
}
