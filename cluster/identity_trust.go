package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// TrustID is 32 hexadecimal digits, as Keystone's are.
type TrustID string

// Trust lets one user, the trustee, act in a project with some of the roles of another user, the
// trustor. Only its remaining uses, and with the last of them its expiry, ever change.
type Trust struct {
	ID            TrustID    `json:"id"`
	Trustor       UserID     `json:"trustor"`
	Trustee       UserID     `json:"trustee"`
	Project       ProjectID  `json:"project,omitempty"` // "": its tokens are unscoped and have no roles
	Roles         []RoleID   `json:"roles,omitempty"`
	Impersonation bool       `json:"impersonation,omitempty"` // its tokens name the trustor as their user
	Expires       Time       `json:"expires,omitempty"`
	Limited       bool       `json:"limited,omitempty"`       // Uses applies
	Uses          int64      `json:"uses,omitempty"`          // how many more tokens may be issued
	Redelegations int64      `json:"redelegations,omitempty"` // how deep trusts may be created below it
	Parent        TrustID    `json:"parent,omitempty"`        // the trust that it was redelegated from
	Attributes    Attributes `json:"attributes,omitempty"`
}

// Limits of trusts.
const (
	// MaxRedelegations is how many times a trust can be redelegated: Keystone's default.
	MaxRedelegations = 3

	maxTrusts          = 131_072
	maxTrustsOfTrustor = 4096 // Heat creates one for each stack
	maxTrustRoles      = 64
)

// Usable reports whether a token may still be issued for the trust. Tokens that were issued before
// its last use remain valid.
func (t *Trust) Usable(now Time) bool { return !t.expired(now) && (!t.Limited || t.Uses > 0) }

func (t *Trust) expired(now Time) bool { return t.Expires != 0 && now >= t.Expires }

// CreateTrust creates a trust. Forbidden if it would give more than its parent does, and NotFound
// if the trustor lacks one of its roles. It also removes the trustor's expired trusts.
type CreateTrust struct {
	Trust Trust `json:"trust"`
}

// UseTrust consumes one of a trust's remaining uses. Unauthorized if none is left.
type UseTrust struct {
	ID TrustID `json:"id"`

	// Until is when the token expires that is issued for this use. After its last use, the trust
	// expires then too, so that its record can be removed.
	Until Time `json:"until"`
}

// DeleteTrust removes a trust, the trusts that were redelegated from it, and the credentials that
// were created with any of them.
type DeleteTrust struct {
	ID TrustID `json:"id"`
}

// Kind implements Op.
func (*CreateTrust) Kind() Kind { return 302 }
func (*UseTrust) Kind() Kind    { return 303 }
func (*DeleteTrust) Kind() Kind { return 304 }

// trustTables holds trusts.
type trustTables struct {
	trusts      btree.Map[TrustID, *Trust]
	trustsOf    btree.Map[string, TrustID] // trustor, trust
	trustsBelow btree.Map[string, TrustID] // parent, trust
}

func (trustTables) commands() []commandDef {
	return []commandDef{
		op("CreateTrust", identityState.createTrust).
			guards(ungated, keepsCopies, noServer),
		op("UseTrust", identityState.useTrust).
			guards(ungated, keepsCopies, noServer),
		op("DeleteTrust", identityState.deleteTrust).
			guards(ungated, keepsCopies, noServer),
	}
}

func (trustTables) tables() []tableDef {
	return []tableDef{
		stored(106, func(t *tables) *btree.Map[TrustID, *Trust] { return &t.trusts }, identityState.putTrust),
		derived("trusts by trustor", func(t *tables) *btree.Map[string, TrustID] { return &t.trustsOf }),
		derived("trusts by parent", func(t *tables) *btree.Map[string, TrustID] { return &t.trustsBelow }),
	}
}

// Trust finds a trust by ID, even one that is no longer usable.
func (v *View) Trust(id TrustID) (*Trust, bool) { return tablesOf(v).trusts.Get(id) }

// Trusts yields all trusts, by ID.
func (v *View) Trusts() iter.Seq[*Trust] { return values(&tablesOf(v).trusts) }

// TrustGrant is what a trust gives at present.
type TrustGrant struct {
	Trust *Trust
	Roles []*Role // with all that they imply
	Users []*User // every trustor and trustee in its chain of redelegations
}

// TrustGrant returns what a trust gives at the time now. Unauthorized if the trust is deleted or
// expired. Forbidden if a user in its chain is disabled, or the first trustor lost one of its roles.
func (v *View) TrustGrant(id TrustID, now Time) (TrustGrant, error) {
	g, err := tablesOf(v).trustGrant(id, now)
	if err != nil {
		return TrustGrant{}, err
	}
	return g, nil
}

func (t *tables) trustGrant(id TrustID, now Time) (TrustGrant, *Error) {
	trust, ok := t.trusts.Get(id)
	if !ok || trust.expired(now) { // a parent never expires before its child
		return TrustGrant{}, Errorf(Unauthorized, "The trust was deleted or has expired.")
	}
	g := TrustGrant{Trust: trust}
	chain := t.trustChain(trust)
	for _, link := range chain {
		for _, id := range []UserID{link.Trustor, link.Trustee} {
			u, enabled := t.enabledUser(id)
			if !enabled {
				return TrustGrant{}, Errorf(Forbidden, "A trustor or trustee of the trust is disabled.")
			}
			if t.federatedLoginEnded(id, now) {
				return TrustGrant{}, Errorf(Forbidden, "A trustor or trustee of the trust must log in through the identity provider again.")
			}
			g.Users = append(g.Users, u)
		}
	}
	roles, err := t.delegatedRoles(chain[len(chain)-1].Trustor, trust)
	if err != nil {
		return TrustGrant{}, Errorf(Forbidden, "The trustor no longer has the delegated roles.")
	}
	g.Roles = t.effective(roles)
	return g, nil
}

// trustChain returns the trust, its parent, and so on.
func (t *tables) trustChain(trust *Trust) []*Trust {
	chain := []*Trust{trust}
	for range MaxRedelegations {
		if parent, ok := t.trusts.Get(chain[len(chain)-1].Parent); ok {
			chain = append(chain, parent)
		}
	}
	return chain
}

// delegatedRoles returns the roles of a trust. NotFound unless the user has them all in its project.
func (t *tables) delegatedRoles(u UserID, trust *Trust) ([]*Role, *Error) {
	assigned := t.rolesAt(u, Place{Project: trust.Project})
	held := append(t.effective(assigned), assigned...) // effective omits domain-specific roles
	var roles []*Role
	for _, id := range trust.Roles {
		i := slices.IndexFunc(held, func(r *Role) bool { return r.ID == id })
		if i < 0 {
			return nil, missingRole(id)
		}
		roles = append(roles, held[i])
	}
	return roles, nil
}

func (s identityState) putTrust(t *Trust) {
	s.t.trusts.Set(t.ID, t)
	s.t.trustsOf.Set(key(string(t.Trustor), string(t.ID)), t.ID)
	if t.Parent != "" {
		s.t.trustsBelow.Set(key(string(t.Parent), string(t.ID)), t.ID)
	}
}

func (s identityState) createTrust(o *CreateTrust) ([]string, *Error) {
	t := o.Trust
	if err := s.checkTrust(&t); err != nil {
		return nil, err
	}
	now := s.t.meta.Time
	own := collect(resolved(&s.t.trustsOf, &s.t.trusts, string(t.Trustor)+sep))
	expired := slices.DeleteFunc(slices.Clone(own), func(t *Trust) bool { return !t.expired(now) })
	if err := checkCount("trusts of one trustor", false, len(own)-len(expired), maxTrustsOfTrustor); err != nil {
		return nil, err
	}
	if s.t.trusts.Len() >= maxTrusts {
		expired = chosen(&s.t.trusts, func(t *Trust) bool { return t.expired(now) })
	}
	if err := checkCount("trusts", false, s.t.trusts.Len()-len(expired), maxTrusts); err != nil {
		return nil, err
	}
	s.removeTrusts(expired...)
	s.putTrust(&t)
	return []string{string(t.ID)}, nil
}

func (s identityState) checkTrust(t *Trust) *Error {
	_, exists := s.t.trusts.Get(t.ID)
	if err := firstOf(
		checkID("Trust", t.ID),
		revised("Trust", string(t.ID), 0, 0, exists),
		checkAmount("The number of roles", int64(len(t.Roles)), 0, maxTrustRoles),
		checkAmount("The redelegation count", t.Redelegations, 0, MaxRedelegations),
		checkAmount("The number of remaining uses", t.Uses, 0, maxAmount),
		t.Attributes.check("The extra attributes", maxUserAttributes),
		s.checkUserIs(t.Trustor),
		s.checkUserIs(t.Trustee),
	); err != nil {
		return err
	}
	switch {
	case t.Limited && t.Redelegations > 0:
		return Errorf(Invalid, "remaining_uses must not be set if redelegation is allowed.")
	case t.Project == "" && len(t.Roles) > 0:
		return Errorf(Invalid, "A trust that has roles needs a project_id.")
	case t.Project != "" && len(t.Roles) == 0:
		return Errorf(Forbidden, "A trust for a project needs at least one role.")
	case t.Project != "":
		if err := s.checkProjectIs(t.Project); err != nil {
			return err
		}
	}
	if t.Parent != "" {
		return s.checkRedelegation(t)
	}
	_, err := s.t.delegatedRoles(t.Trustor, t)
	return err
}

// checkRedelegation refuses a trust that gives more than its parent.
func (s identityState) checkRedelegation(t *Trust) *Error {
	g, err := s.t.trustGrant(t.Parent, s.t.meta.Time)
	if err != nil {
		return err
	}
	parent := g.Trust
	delegated := func(id RoleID) bool {
		return slices.Contains(parent.Roles, id) || slices.ContainsFunc(g.Roles, func(r *Role) bool { return r.ID == id })
	}
	var reason string
	switch {
	case t.Redelegations >= parent.Redelegations:
		reason = "its redelegation count does not allow that"
	case t.Trustor != parent.TokenUser():
		reason = "the trustor is not the user of its tokens"
	case t.Project != parent.Project:
		reason = "it is for another project"
	case t.Limited:
		reason = "remaining_uses must not be set"
	case parent.Expires != 0 && (t.Expires == 0 || t.Expires > parent.Expires):
		reason = "it expires earlier than requested"
	case t.Impersonation && !parent.Impersonation:
		reason = "it does not allow impersonation"
	case slices.ContainsFunc(t.Roles, func(id RoleID) bool { return !delegated(id) }):
		reason = "it lacks some of the requested roles"
	default:
		return nil
	}
	return Errorf(Forbidden, "Trust %s cannot be redelegated: %s.", parent.ID, reason)
}

// TokenUser returns the user that the trust's tokens act as.
func (t *Trust) TokenUser() UserID {
	if t.Impersonation {
		return t.Trustor
	}
	return t.Trustee
}

func (s identityState) checkUserIs(id UserID) *Error {
	if _, ok := s.t.users.Get(id); !ok {
		return missingUser(id)
	}
	return nil
}

func (s identityState) useTrust(o *UseTrust) ([]string, *Error) {
	old, ok := s.t.trusts.Get(o.ID)
	if !ok || !old.Usable(s.t.meta.Time) {
		return nil, Errorf(Unauthorized, "The trust was deleted, has expired or has no remaining uses.")
	}
	if t := *old; t.Limited {
		if t.Uses--; t.Uses == 0 && (t.Expires == 0 || o.Until < t.Expires) {
			t.Expires = max(o.Until, 1)
		}
		s.putTrust(&t)
	}
	return []string{string(o.ID)}, nil
}

func (s identityState) deleteTrust(o *DeleteTrust) ([]string, *Error) {
	t, ok := s.t.trusts.Get(o.ID)
	if !ok {
		return nil, notFound("trust", o.ID)
	}
	s.removeTrusts(t)
	return []string{string(o.ID)}, nil
}

// removeTrusts removes trusts together with everything that was derived from them.
func (s identityState) removeTrusts(all ...*Trust) {
	for _, t := range all {
		s.t.trusts.Delete(t.ID)
		s.t.trustsOf.Delete(key(string(t.Trustor), string(t.ID)))
		s.t.trustsBelow.Delete(key(string(t.Parent), string(t.ID)))
		s.dropUserCredentialsOf(t.TokenUser(), func(c *UserCredential) bool { return c.Trust == t.ID })
		s.removeTrusts(collect(resolved(&s.t.trustsBelow, &s.t.trusts, string(t.ID)+sep))...)
	}
}
