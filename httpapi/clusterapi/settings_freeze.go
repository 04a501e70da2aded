package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// The values of Settings.Expiry.
const (
	expiryFreeze   = "freeze"
	expiryPowerOff = "poweroff"
)

func (s *Settings) renderFreeze(l cluster.Lease) {
	s.Expiry, s.Freeze, s.FrozenDead = expiryFreeze, l.Short().Stop.String(), l.Short().Dead.String()
	if l.PowerOff {
		s.Expiry = expiryPowerOff
	}
}

// changeFreeze applies the requested expiry and short lease to l, which has the other new times.
func (s *Settings) changeFreeze(l *cluster.Lease) error {
	switch s.Expiry {
	case "":
	case expiryFreeze, expiryPowerOff:
		l.PowerOff = s.Expiry == expiryPowerOff
	default:
		return badSetting("lease_expiry", "%q", "%s or %s", s.Expiry, expiryFreeze, expiryPowerOff)
	}
	if s.Freeze == "" {
		if s.Stop != "" || s.Dead != "" { // A client that knows no short lease means all guests.
			l.Freeze = 0
		}
		return nil
	}
	d, err := usertext.Duration(s.Freeze)
	if err != nil || d < min(leastStop, l.Stop) {
		return badSetting("lease_freeze", "%q", "a duration of at least %v", s.Freeze, leastStop).
			Plainly("“Freeze after” must be a duration of at least %v.", leastStop)
	}
	if l.Freeze = d; d >= l.Stop {
		l.Freeze = 0
	}
	return nil
}
