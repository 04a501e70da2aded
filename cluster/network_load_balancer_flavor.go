package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// BalancerProfile is an administrator's set of options for the HAProxy of load balancers. Its
// options cannot change while a flavor uses it.
type BalancerProfile struct {
	ID       string `json:"id"`
	Revision uint64 `json:"revision"`
	Name     string `json:"name"`
	Provider string `json:"provider"`
	Data     string `json:"data"` // the options as the administrator wrote them

	// Zero stands for the default.
	Threads        int `json:"threads,omitempty"`
	MaxConnections int `json:"max_connections,omitempty"`
}

// BalancerFlavor offers a profile to all projects.
type BalancerFlavor struct {
	ID          string `json:"id"`
	Revision    uint64 `json:"revision"`
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Profile     string `json:"profile"`
	Disabled    bool   `json:"disabled,omitempty"` // new load balancers cannot have it
}

// The limits of flavors and profiles.
const (
	maxBalancerFlavors  = 1000 // and as many profiles
	maxProfileData      = 4096
	maxProxyThreads     = 64
	maxProxyConnections = 500_000
)

// PutBalancerProfile creates or replaces a profile.
type PutBalancerProfile struct {
	Profile BalancerProfile `json:"profile"`
}

// DeleteBalancerProfile removes a profile that no flavor uses.
type DeleteBalancerProfile struct {
	ID string `json:"id"`
}

// PutBalancerFlavor creates or replaces a flavor. Its profile cannot change.
type PutBalancerFlavor struct {
	Flavor BalancerFlavor `json:"flavor"`
}

// DeleteBalancerFlavor removes a flavor that no load balancer has.
type DeleteBalancerFlavor struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutBalancerProfile) Kind() Kind    { return 562 }
func (*DeleteBalancerProfile) Kind() Kind { return 563 }
func (*PutBalancerFlavor) Kind() Kind     { return 564 }
func (*DeleteBalancerFlavor) Kind() Kind  { return 565 }

// balancerFlavorTables holds the flavors and profiles of load balancers.
type balancerFlavorTables struct {
	balancerProfiles btree.Map[string, *BalancerProfile]
	balancerFlavors  btree.Map[string, *BalancerFlavor]
}

func (balancerFlavorTables) commands() []commandDef {
	return []commandDef{
		op("PutBalancerProfile", networkState.saveBalancerProfile).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteBalancerProfile", networkState.deleteBalancerProfile).
			guards(commandSet15, keepsCopies, noServer),
		op("PutBalancerFlavor", networkState.saveBalancerFlavor).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteBalancerFlavor", networkState.deleteBalancerFlavor).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (balancerFlavorTables) tables() []tableDef {
	return []tableDef{
		stored(200, func(t *tables) *btree.Map[string, *BalancerProfile] { return &t.balancerProfiles }, networkState.putBalancerProfile),
		stored(201, func(t *tables) *btree.Map[string, *BalancerFlavor] { return &t.balancerFlavors }, networkState.putBalancerFlavor),
	}
}

func (s networkState) putBalancerProfile(p *BalancerProfile) { s.t.balancerProfiles.Set(p.ID, p) }
func (s networkState) putBalancerFlavor(f *BalancerFlavor)   { s.t.balancerFlavors.Set(f.ID, f) }

// BalancerProfile finds a profile by ID.
func (v *View) BalancerProfile(id string) (*BalancerProfile, bool) {
	return tablesOf(v).balancerProfiles.Get(id)
}

// BalancerProfiles yields every profile, by ID.
func (v *View) BalancerProfiles() iter.Seq[*BalancerProfile] {
	return values(&tablesOf(v).balancerProfiles)
}

// BalancerFlavor finds a flavor of load balancers by ID.
func (v *View) BalancerFlavor(id string) (*BalancerFlavor, bool) {
	return tablesOf(v).balancerFlavors.Get(id)
}

// BalancerFlavors yields every flavor of load balancers, by ID.
func (v *View) BalancerFlavors() iter.Seq[*BalancerFlavor] {
	return values(&tablesOf(v).balancerFlavors)
}

func (t *tables) checkProfileUnused(id string) *Error {
	if users := chosen(&t.balancerFlavors, func(f *BalancerFlavor) bool { return f.Profile == id }); len(users) > 0 {
		return Errorf(Conflict, "Flavor profile %s is in use by flavor %s and cannot be modified.", id, users[0].ID)
	}
	return nil
}

func (s networkState) saveBalancerProfile(o *PutBalancerProfile) ([]string, *Error) {
	p := o.Profile
	old, exists := lookup(&s.t.balancerProfiles, p.ID)
	if err := firstOf(
		s.t.checkLayer7(),
		checkID("Flavor profile", p.ID),
		checkName("name", p.Name),
		checkName("provider_name", p.Provider),
		checkLines("flavor_data", p.Data, maxProfileData),
		checkAmount("threads", int64(p.Threads), 0, maxProxyThreads),
		checkAmount("max_connections", int64(p.MaxConnections), 0, maxProxyConnections),
		revised("Flavor profile", p.ID, p.Revision, old.Revision, exists),
		checkCount("flavor profiles", exists, s.t.balancerProfiles.Len(), maxBalancerFlavors),
	); err != nil {
		return nil, err
	}
	renamed := *old
	renamed.Name = p.Name
	if err := s.t.checkProfileUnused(p.ID); err != nil && p != renamed {
		return nil, err
	}
	p.Revision = s.t.meta.Index
	s.putBalancerProfile(&p)
	return []string{p.ID}, nil
}

func (s networkState) deleteBalancerProfile(o *DeleteBalancerProfile) ([]string, *Error) {
	if err := firstOf(s.t.checkLayer7(), s.t.checkProfileUnused(o.ID)); err != nil {
		return nil, err
	}
	if _, ok := s.t.balancerProfiles.Delete(o.ID); !ok {
		return nil, Errorf(NotFound, "Flavor Profile %.64s not found.", o.ID)
	}
	return []string{o.ID}, nil
}

func (s networkState) saveBalancerFlavor(o *PutBalancerFlavor) ([]string, *Error) {
	f := o.Flavor
	old, exists := lookup(&s.t.balancerFlavors, f.ID)
	if err := firstOf(
		s.t.checkLayer7(),
		checkID("Flavor", f.ID),
		checkName("name", f.Name),
		checkLines("description", f.Description, maxText),
		revised("Flavor", f.ID, f.Revision, old.Revision, exists),
		checkCount("flavors of load balancers", exists, s.t.balancerFlavors.Len(), maxBalancerFlavors),
	); err != nil {
		return nil, err
	}
	switch _, ok := s.t.balancerProfiles.Get(f.Profile); {
	case !ok:
		return nil, Errorf(Invalid, "Flavor Profile %.64s not found.", f.Profile)
	case exists && f.Profile != old.Profile:
		return nil, InvalidBalancer("The profile of a flavor cannot be changed.")
	case len(chosen(&s.t.balancerFlavors, func(x *BalancerFlavor) bool { return x.Name == f.Name && x.ID != f.ID })) > 0:
		return nil, Errorf(Conflict, "A flavor of name %s already exists.", f.Name)
	}
	f.Revision = s.t.meta.Index
	s.putBalancerFlavor(&f)
	return []string{f.ID}, nil
}

func (s networkState) deleteBalancerFlavor(o *DeleteBalancerFlavor) ([]string, *Error) {
	if err := s.t.checkLayer7(); err != nil {
		return nil, err
	}
	if _, ok := s.t.balancerFlavors.Get(o.ID); !ok {
		return nil, Errorf(NotFound, "Flavor %.64s not found.", o.ID)
	}
	if users := chosen(&s.t.loadBalancers, func(b *LoadBalancer) bool { return b.Flavor == o.ID }); len(users) > 0 {
		return nil, Errorf(Conflict, "Flavor %s is in use by load balancer %s.", o.ID, users[0].ID)
	}
	s.t.balancerFlavors.Delete(o.ID)
	return []string{o.ID}, nil
}

// checkBalancerFlavor checks the flavor of a new load balancer.
func (t *tables) checkBalancerFlavor(id string) *Error {
	switch f, ok := t.balancerFlavors.Get(id); {
	case id == "":
	case !ok:
		return InvalidBalancer("Invalid flavor_id.")
	case f.Disabled:
		return InvalidBalancer("Flavor %s is disabled.", id)
	}
	return nil
}
