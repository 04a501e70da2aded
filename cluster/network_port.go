package cluster

import (
	"net/netip"
	"slices"
)

// maxAddressPairs is how many address pairs a port may have, as in Neutron (max_allowed_address_pair).
const maxAddressPairs = 10

// AddressPair is an additional source address that a port's guest may use. Several ports may have
// the same one, because it is typically a virtual IP that moves between servers.
type AddressPair struct {
	Address string `json:"address"`       // one or a range, as its user wrote it
	MAC     string `json:"mac,omitempty"` // "": the port's
}

// Prefix gives the addresses of a pair as a range. Host bits are cleared, so 192.0.2.20/24 stands
// for all of 192.0.2.0/24, as in Neutron.
func (a AddressPair) Prefix() (netip.Prefix, error) {
	r, err := a.written()
	return r.Masked(), err
}

// written parses the address of a pair and keeps its host bits.
func (a AddressPair) written() (netip.Prefix, error) {
	if one, err := netip.ParseAddr(a.Address); err == nil && one.Zone() == "" {
		return netip.PrefixFrom(one, one.BitLen()), nil
	}
	return netip.ParsePrefix(a.Address)
}

// checkAddressPairs judges the address pairs of a port. hostBits allows ranges such as 192.0.2.20/24.
func checkAddressPairs(p *Port, hostBits bool) *Error {
	if len(p.AddressPairs) > 0 && !p.PortSecurity {
		return Errorf(Conflict, "Port Security must be enabled in order to have allowed address pairs on a port.").
			WithReason("AddressPairAndPortSecurityRequired")
	}
	if len(p.AddressPairs) > maxAddressPairs {
		return Errorf(Invalid, "The number of allowed address pair exceeds the maximum %d.", maxAddressPairs).
			WithReason("AllowedAddressPairExhausted")
	}
	for i, a := range p.AddressPairs {
		r, err := a.written()
		if err != nil || r.Masked() != r && !hostBits || r.Addr().Is4In6() || r.Addr().IsMulticast() {
			return Errorf(Invalid, "'%.80s' is neither an IP address nor a range of them.", a.Address)
		}
		if a.MAC != "" {
			if err := checkMAC(a.MAC); err != nil {
				return err
			}
		}
		if slices.Contains(p.AddressPairs[:i], a) {
			mac := a.MAC
			if mac == "" {
				mac = p.MAC
			}
			return Errorf(Invalid, "Request contains duplicate address pair: mac_address %s ip_address %s.", mac, a.Address).
				WithReason("DuplicateAddressPairInRequest")
		}
	}
	return nil
}

// checkDirectPort refuses what a virtual function cannot do, because its traffic bypasses the host.
func (t *tables) checkDirectPort(old, p *Port) *Error {
	_, attached := t.instances.Get(InstanceID(old.Device))
	network, _ := lookup(&t.networks, p.Network)
	switch {
	case p.Binding.Direct != old.Binding.Direct && (attached || t.isServicePort(old)):
		return Errorf(Conflict, "The binding:vnic_type of port %s cannot be changed while the port is in use.", p.ID).WithReason("PortInUse")
	case !p.Binding.Direct:
		return nil
	case !t.allKnow(commandSet15):
		return Errorf(Conflict, "A port cannot have the vnic_type direct until all nodes are upgraded.")
	case network.Type == NetworkVXLAN:
		return Errorf(Invalid, "A port with the vnic_type direct needs a flat or VLAN network.")
	case p.PortSecurity || p.Down:
		return Errorf(Invalid, "A port with the vnic_type direct bypasses its host, so it cannot have port security or be disabled.")
	}
	return nil
}
