package cluster

import (
	"cmp"
	"time"
)

// DefaultTunnelPort is the UDP port that IANA has assigned to VXLAN.
const DefaultTunnelPort = 4789

// TunnelSettings are the VXLAN port of all nodes and the range from which Apply assigns VNIs. A zero
// field stands for its default. Other values need command set 15.
type TunnelSettings struct {
	Port     uint16 `json:"port,omitempty"`
	FirstVNI uint32 `json:"first_vni,omitempty"`
	LastVNI  uint32 `json:"last_vni,omitempty"`

	// See TunnelEncryption.
	Encrypt     bool          `json:"encrypt,omitempty"`
	KeyLifetime time.Duration `json:"key_lifetime,omitempty"`

	// Plain says that an administrator chose plain text. See View.TunnelEncryptionPending.
	Plain bool `json:"plain,omitempty"`
}

// WithDefaults returns the values that are in effect.
func (t TunnelSettings) WithDefaults() TunnelSettings {
	t.Port, t.FirstVNI, t.LastVNI = cmp.Or(t.Port, DefaultTunnelPort), cmp.Or(t.FirstVNI, FirstVNI), cmp.Or(t.LastVNI, LastVNI)
	t.KeyLifetime = cmp.Or(t.KeyLifetime, defaultTunnelKeyLifetime)
	return t
}

// checkTunnelSettings checks a change. Nodes follow a new port one by one, and cannot filter two
// ports, so the port changes only while nothing uses it.
func (t *tables) checkTunnelSettings(present, next TunnelSettings) *Error {
	present, next = present.WithDefaults(), next.WithDefaults()
	switch {
	case next.FirstVNI > next.LastVNI || next.LastVNI > LastVNI:
		return Errorf(Invalid, "The VNI range must be in ascending order, from %d through %d.", FirstVNI, LastVNI)
	case next.Port != present.Port && t.vnis.Len() > 0:
		return Errorf(Conflict, "The tunnel port cannot be changed while the cluster has private networks or routers.")
	case next.KeyLifetime < MinTunnelKeyLifetime:
		return Errorf(Invalid, "The lifetime of a tunnel key must be at least %v.", MinTunnelKeyLifetime)
	case next.Encrypt != present.Encrypt || next.KeyLifetime != present.KeyLifetime:
		return t.checkUpgraded(commandSet15, "Tunnel encryption")
	}
	return nil
}

// UsesVNI reports whether a network or a router has a VXLAN network identifier.
func (v *View) UsesVNI(vni uint32) bool {
	_, used := tablesOf(v).vnis.Get(sortable(uint64(vni)))
	return used
}

// nextVNI returns an identifier that no network or router has. It continues after the last one
// that it returned, so an identifier is not reused while a slow node still has its former owner.
func (s networkState) nextVNI() (uint32, *Error) {
	limits, vni := s.t.chosen().Tunnel.WithDefaults(), s.t.meta.VNI
	for range limits.LastVNI - limits.FirstVNI + 1 {
		if vni++; vni < limits.FirstVNI || vni > limits.LastVNI {
			vni = limits.FirstVNI
		}
		if _, taken := s.t.vnis.Get(sortable(uint64(vni))); !taken {
			s.t.meta.VNI = vni
			return vni, nil
		}
	}
	return 0, Errorf(Conflict, "All VXLAN network identifiers are in use. An administrator can widen the setting vni-range.")
}
