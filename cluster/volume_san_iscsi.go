package cluster

import (
	"iter"
	"net/netip"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const maxISCSIPortals = 64

// chapText is what open-iscsi stores unchanged in its files.
var chapText = lazyregexp.New(`^[!-~]{1,255}$`)

// ISCSIPortal is an address of an array at which every hypervisor logs in to all targets.
type ISCSIPortal struct {
	Address  string `json:"address"`            // IP address and port
	User     string `json:"user,omitempty"`     // for CHAP; empty for none
	Password string `json:"password,omitempty"` // never in a reply, a log or an error

	// InitiatorAsUser makes each host's iSCSI name its CHAP user. User is then empty.
	InitiatorAsUser bool `json:"initiator_as_user,omitempty"`
}

// PutISCSIPortals adds portals, or replaces their credentials.
type PutISCSIPortals struct {
	Portals []ISCSIPortal `json:"portals"`
}

// RemoveISCSIPortal forgets a portal. Sessions stay.
type RemoveISCSIPortal struct {
	Address string `json:"address"`
}

// Kind implements Op.
func (*PutISCSIPortals) Kind() Kind   { return 903 }
func (*RemoveISCSIPortal) Kind() Kind { return 904 }

// ISCSIPortals yields the portals by address.
func (v *View) ISCSIPortals() iter.Seq[*ISCSIPortal] { return values(&tablesOf(v).iscsiPortals) }

func (s volumeState) putISCSIPortal(p *ISCSIPortal) { s.t.iscsiPortals.Set(p.Address, p) }

// Check returns the error with which Apply would refuse the command.
func (o *PutISCSIPortals) Check(v *View) error {
	if err := tablesOf(v).checkISCSIPortals(o); err != nil {
		return err
	}
	return nil
}

func (t *tables) checkISCSIPortals(o *PutISCSIPortals) *Error {
	if err := checkAmount("The number of portals", int64(len(o.Portals)), 1, maxISCSIPortals); err != nil {
		return err
	}
	total := t.iscsiPortals.Len()
	for _, p := range o.Portals {
		a, err := netip.ParseAddrPort(p.Address)
		if _, known := t.iscsiPortals.Get(p.Address); !known {
			total++
		}
		switch hasUser := p.InitiatorAsUser || chapText.MatchString(p.User); {
		case err != nil || a.String() != p.Address || a.Port() == 0 || a.Addr().Zone() != "" || !a.Addr().IsGlobalUnicast():
			return Errorf(Invalid, "%.64q is not the IP address of an iSCSI portal, such as 192.0.2.10 or 192.0.2.10:3260.", p.Address)
		case p.InitiatorAsUser && !t.allKnow(commandSet17):
			return Errorf(Conflict, "Hosts cannot use their iSCSI names for CHAP until all nodes are upgraded.")
		case p.InitiatorAsUser && p.User != "":
			return Errorf(Invalid, "CHAP takes either one user for all hosts or each host's iSCSI name, not both.")
		case (hasUser || p.User != "" || p.Password != "") && !(hasUser && chapText.MatchString(p.Password)):
			return Errorf(Invalid, "CHAP needs a user and a secret, each of at most 255 ASCII characters without spaces.")
		case total > maxISCSIPortals:
			return Errorf(Conflict, "A cluster can have at most %d iSCSI portals.", maxISCSIPortals)
		}
	}
	return nil
}

func (s volumeState) saveISCSIPortals(o *PutISCSIPortals) (ids []string, err *Error) {
	if err := s.t.checkISCSIPortals(o); err != nil {
		return nil, err
	}
	for _, p := range o.Portals {
		s.putISCSIPortal(&p)
		ids = append(ids, p.Address)
	}
	return ids, nil
}

func (s volumeState) removeISCSIPortal(o *RemoveISCSIPortal) ([]string, *Error) {
	if _, ok := s.t.iscsiPortals.Delete(o.Address); !ok {
		return nil, missing("iSCSI portal", clip(o.Address, maxID))
	}
	return []string{o.Address}, nil
}
