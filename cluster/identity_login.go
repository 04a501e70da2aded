package cluster

import "slices"

// Login is what a token was issued for. Whatever lasts longer than the request that showed the token,
// such as a console or a download, keeps the Login and asks CheckLogin again.
type Login struct {
	User    UserID    `json:"user"` // the trustee, if Trust is set
	Project ProjectID `json:"project,omitempty"`
	Domain  DomainID  `json:"domain,omitempty"` // here the default one is DefaultDomainID
	System  bool      `json:"system,omitempty"`
	Entered bool      `json:"entered,omitempty"` // an administrator needs no role in Project

	Tokens []TokenID `json:"tokens,omitempty"` // the token's own ID, then those that it was made from
	Issued Time      `json:"issued"`
	Index  uint64    `json:"index"` // of the state that it was issued on

	Credential CredentialID `json:"credential,omitempty"`
	Trust      TrustID      `json:"trust,omitempty"`
	EC2Key     string       `json:"ec2_key,omitempty"` // the ID of a UserCredential
}

// Access is what a login gives at present.
type Access struct {
	User       *User    // the trustor, if Trust impersonates
	Project    *Project // nil: the login is not scoped to one
	Credential *Credential
	Trust      *Trust
	Roles      []*Role             // with all that they imply
	Servers    map[InstanceID]bool // that are granted to the user in the project
}

// CheckLogin is the one check of whether a login still holds, and returns what it gives at the time
// now. The error is Unauthorized, and its reason is for the log. The expiry of a token is not part of
// the check: it only keeps the token from making new requests.
func (v *View) CheckLogin(l *Login, now Time) (*Access, error) {
	a, reason := tablesOf(v).checkLogin(l, now)
	if reason != "" {
		return nil, Errorf(Unauthorized, "%s", reason)
	}
	return a, nil
}

// checkLogin returns the access, or the reason why there is none. Apply calls it for consoles, so a new
// case needs a version gate.
func (t *tables) checkLogin(l *Login, now Time) (_ *Access, reason string) {
	for _, id := range l.Tokens {
		if _, revoked := t.revocations.Get(id); revoked {
			return nil, "token was revoked"
		}
	}
	u, enabled := t.enabledUser(l.User)
	switch {
	case !enabled:
		return nil, "user is deleted or disabled"
	case l.predates(u):
		return nil, "user changed the password or was disabled after the token was issued"
	case t.federatedLoginEnded(l.User, now):
		return nil, "user must log in through the identity provider again"
	}
	a := &Access{User: u}
	if reason := t.checkDelegation(l, a, now); reason != "" {
		return nil, reason
	}
	if l.Project == "" && l.Domain == "" && !l.System {
		return a, ""
	}
	if l.Project != "" {
		var ok bool
		if a.Project, ok = t.projects.Get(l.Project); !ok || a.Project.Disabled || t.domainOff(a.Project.Domain) {
			return nil, "project is deleted or disabled"
		}
	}
	if t.domainOff(l.Domain) {
		return nil, "domain is deleted or disabled"
	}
	if t.findRights(l, a); len(a.Roles) == 0 && len(a.Servers) == 0 {
		return nil, "user has no role in the token's scope"
	}
	return a, ""
}

// enabledUser finds a user, unless the user or the user's domain is disabled.
func (t *tables) enabledUser(id UserID) (*User, bool) {
	u, ok := t.users.Get(id)
	return u, ok && !u.Disabled && !t.domainOff(u.Domain)
}

// predates reports whether the user's tokens were invalidated after this one was issued.
func (l *Login) predates(u *User) bool {
	return u.TokensFrom > l.Index || u.PasswordSet > l.Issued || u.TokensSince > l.Issued
}

// checkDelegation checks the application credential, trust and EC2 credential of a login, and records
// in a what they give.
func (t *tables) checkDelegation(l *Login, a *Access, now Time) (reason string) {
	if l.Credential != "" {
		c, ok := t.credentials.Get(l.Credential)
		if !ok || c.User != l.User || c.Project != l.Project {
			return "application credential was deleted"
		}
		if c.Expires != 0 && now >= c.Expires {
			return "application credential expired"
		}
		a.Credential = c
	}
	if l.Trust != "" {
		grant, err := t.trustGrant(l.Trust, now)
		if err != nil {
			return err.Message
		}
		if slices.ContainsFunc(grant.Users, l.predates) {
			return "a user of the trust changed the password or was disabled after the token was issued"
		}
		a.Trust, a.Roles = grant.Trust, grant.Roles
		a.User, _ = t.users.Get(a.Trust.TokenUser()) // trustGrant found both users
	}
	if l.EC2Key != "" {
		if key, ok := t.userCredentials.Get(l.EC2Key); !ok || key.Access == "" || key.User != a.User.ID || key.Project != l.Project {
			return "EC2 credential was deleted or changed"
		}
	}
	return ""
}

// findRights sets the roles and the granted servers of a scoped login. Neither a grant nor an
// administrator's entry into a project can be delegated, except to an import.
func (t *tables) findRights(l *Login, a *Access) {
	if a.Trust == nil {
		a.Roles = t.effective(t.rolesAt(l.User, Place{Project: l.Project, Domain: l.Domain}))
	}
	if c := a.Credential; c != nil {
		if t.importsAsAdmin(c) {
			admin, _ := named(&t.roleByName, &t.roles, RoleAdmin)
			a.Roles = t.effective([]*Role{admin})
		}
		a.Roles = t.effective(slices.DeleteFunc(a.Roles, func(r *Role) bool { return !slices.Contains(c.Roles, r.ID) }))
	}
	if l.Project == "" || l.Credential != "" || l.Trust != "" || l.EC2Key != "" {
		return
	}
	if l.Entered && t.administers(l.User) {
		if admin, ok := named(&t.roleByName, &t.roles, RoleAdmin); ok && !slices.Contains(a.Roles, admin) {
			a.Roles = t.effective(append(a.Roles, admin))
		}
	}
	a.Servers = t.grantedServers(l.User, l.Project)
}
