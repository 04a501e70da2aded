package identity

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Verify tells whose token it is, and what its holder may do by the present state. Code Unauthorized when it is forged,
// expired or void.
func (t *Tokens) Verify(view *cluster.View, token string, now time.Time) (*rest.Caller, error) {
	c, err := t.read(view, token)
	if err != nil {
		return nil, err
	}
	h, err := hold(view, c, max(cluster.At(now), view.Time())) // by the clock that revocations are forgotten by
	if err != nil {
		return nil, err
	}
	return &rest.Caller{
		User: h.user, Project: h.project, Domain: c.Domain, System: c.System, Roles: h.effective, TokenID: c.id(),
		Trust: c.Trust, Credential: c.Cred, AccessRules: h.rules, Servers: h.servers,
	}, nil
}

// holding is what a token's claims amount to in a view.
type holding struct {
	user      *cluster.User
	project   *cluster.Project // nil: not scoped to one
	cred      *cluster.Credential
	rules     []*cluster.AccessRule // of cred
	trust     *cluster.Trust
	effective []*cluster.Role             // with all that they imply
	servers   map[cluster.InstanceID]bool // that are granted to the user in the project
}

// hold decides whether claims still hold, and what they give.
func hold(view *cluster.View, c *claims, now cluster.Time) (*holding, error) {
	if now >= c.Expires {
		return nil, refuse("token expired")
	}
	if slices.ContainsFunc(c.Audit, view.Revoked) {
		return nil, refuse("token was revoked")
	}
	h := &holding{}
	var ok bool
	if h.user, ok = view.User(c.User); !ok || h.user.Disabled || view.DomainOff(h.user.Domain) {
		return nil, refuse("user is deleted or disabled")
	}
	if c.predates(h.user) {
		return nil, refuse("user changed the password or was disabled after the token was issued")
	}
	if view.FederatedLoginEnded(c.User, now) {
		return nil, refuse("user must log in through the identity provider again")
	}
	if err := h.checkDelegation(view, c, now); err != nil {
		return nil, err
	}
	if c.Project == "" && c.Domain == "" && !c.System {
		return h, nil
	}
	if c.Project != "" {
		if h.project, ok = view.Project(c.Project); !ok || h.project.Disabled || view.DomainOff(h.project.Domain) {
			return nil, refuse("project is deleted or disabled")
		}
	}
	if view.DomainOff(c.Domain) {
		return nil, refuse("domain is deleted or disabled")
	}
	if h.trust == nil {
		h.effective = view.Effective(view.RolesAt(c.User, cluster.Place{Project: c.Project, Domain: c.Domain}))
	}
	if h.cred != nil {
		h.effective = view.Effective(slices.DeleteFunc(h.effective, func(r *cluster.Role) bool { return !slices.Contains(h.cred.Roles, r.ID) }))
	}
	if h.withoutRole(view, c); len(h.effective) == 0 && len(h.servers) == 0 {
		return nil, refuse("user has no role in the token's scope")
	}
	return h, nil
}

// predates reports whether the user's password changed, or the user was disabled, after the token
// was issued.
func (c *claims) predates(u *cluster.User) bool {
	return u.TokensFrom > c.Index || u.PasswordSet > c.Issued || u.TokensSince > c.Issued
}

// checkDelegation checks the application credential, trust and EC2 credential that a token was
// issued for, and records what they give.
func (h *holding) checkDelegation(view *cluster.View, c *claims, now cluster.Time) error {
	if c.Cred != "" {
		var ok bool
		if h.cred, ok = view.Credential(c.Cred); !ok || h.cred.User != c.User || h.cred.Project != c.Project {
			return refuse("application credential was deleted")
		}
		if h.cred.Expires != 0 && now >= h.cred.Expires {
			return refuse("application credential expired")
		}
		h.rules = rulesOf(view, h.cred)
	}
	if c.Trust != "" {
		grant, err := view.TrustGrant(c.Trust, now)
		if err != nil {
			return refuse(err.Error())
		}
		if slices.ContainsFunc(grant.Users, c.predates) {
			return refuse("a user of the trust changed the password or was disabled after the token was issued")
		}
		h.trust, h.effective = grant.Trust, grant.Roles
		h.user, _ = view.User(h.trust.TokenUser()) // TrustGrant found both users
	}
	if c.Key != "" {
		if key, ok := view.UserCredential(c.Key); !ok || key.Access == "" || key.User != h.user.ID || key.Project != c.Project {
			return refuse("EC2 credential was deleted or changed")
		}
	}
	return nil
}
