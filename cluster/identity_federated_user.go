package cluster

import (
	"fmt"
	"iter"
	"slices"
	"time"
)

// FederatedUser ties a User to an account at an identity provider. Such a user has no password and
// is in no UserGroup. Its assignments are exactly those that the provider's mappings give to Groups.
type FederatedUser struct {
	User     UserID   `json:"user"`
	Provider string   `json:"provider"`
	Subject  string   `json:"subject"`             // the "sub" claim; unique for the provider
	Groups   []string `json:"groups,omitempty"`    // those that a mapping named at the latest login
	Asserted Time     `json:"asserted,omitempty"`  // when the provider stated Groups
	LoggedIn Time     `json:"logged_in,omitempty"` // 0: the latest login was ended

	Fault string `json:"fault,omitempty"` // why the user's entry in a directory could not be rechecked
}

// maxFederatedUsers limits the users of all providers together.
const maxFederatedUsers = 65_536

// RecordFederatedLogin stores what a provider said about a user who logs in, and replaces the
// user's assignments. It creates the user at the first login, unless no group is mapped
// (Forbidden). For a known user it succeeds even then, to take the roles away, and so it does for a
// directory, whose user can then be granted single servers. The result is the user's ID.
type RecordFederatedLogin struct {
	Provider string `json:"provider"`
	Issuer   string `json:"issuer"` // that the proposer verified; Conflict if the provider has another
	Subject  string `json:"subject"`
	NewUser  UserID `json:"new_user"` // the ID to use at the first login

	Name   string   `json:"name"`
	Email  string   `json:"email,omitempty"`
	Groups []string `json:"groups,omitempty"`

	// Asserted is when the provider stated the name and the groups. They are ignored if a newer
	// statement is stored, so an old access token cannot bring back a group.
	Asserted Time `json:"asserted"`
}

// FederatedUser returns the provider's account of a user. It returns false for a local user.
func (v *View) FederatedUser(id UserID) (*FederatedUser, bool) {
	return tablesOf(v).federatedUsers.Get(id)
}

// FederatedUsersOf yields the users of a provider, by subject.
func (v *View) FederatedUsersOf(provider string) iter.Seq[*FederatedUser] {
	return tablesOf(v).federatedUsersOf(provider)
}

func (t *tables) federatedUsersOf(provider string) iter.Seq[*FederatedUser] {
	return resolved(&t.userBySubject, &t.federatedUsers, provider+sep)
}

// FederatedLoginEnded reports whether a user must log in through the identity provider again before
// any of the user's tokens, credentials or trusts is accepted. It is false for a local user.
func (v *View) FederatedLoginEnded(id UserID, now Time) bool {
	return tablesOf(v).federatedLoginEnded(id, now)
}

func (t *tables) federatedLoginEnded(id UserID, now Time) bool {
	f, ok := t.federatedUsers.Get(id)
	if !ok {
		return false
	}
	p, _ := lookup(&t.identityProviders, f.Provider)
	return f.LoggedIn == 0 || p.Directory == nil && now >= f.LoggedIn.Add(p.AuthorizationTTL)
}

// expiredLogins returns the users whose login is older than ttl and has not been ended yet.
func expiredLogins(users []*FederatedUser, ttl time.Duration, now Time) []*FederatedUser {
	return slices.DeleteFunc(slices.Clone(users), func(f *FederatedUser) bool {
		return f.LoggedIn == 0 || now < f.LoggedIn.Add(ttl)
	})
}

func (t *tables) isFederated(id UserID) bool {
	_, ok := t.federatedUsers.Get(id)
	return ok
}

func (s identityState) putFederatedUser(f *FederatedUser) {
	s.t.federatedUsers.Set(f.User, f)
	s.t.userBySubject.Set(key(f.Provider, f.Subject), f.User)
}

func (s identityState) dropFederatedUser(id UserID) {
	if f, ok := s.t.federatedUsers.Get(id); ok {
		s.t.federatedUsers.Delete(id)
		s.t.userBySubject.Delete(key(f.Provider, f.Subject))
	}
}

func (s identityState) recordFederatedLogin(o *RecordFederatedLogin) ([]string, *Error) {
	p, err := s.checkFederatedLogin(o)
	if err != nil {
		return nil, err
	}
	id, known := s.t.userBySubject.Get(key(p.ID, o.Subject))
	u, f := User{ID: o.NewUser, Domain: p.Domain}, FederatedUser{User: o.NewUser, Provider: p.ID, Subject: o.Subject}
	groups := p.MappedGroups(o.Groups)
	if known {
		oldUser, _ := lookup(&s.t.users, id)
		oldAccount, _ := lookup(&s.t.federatedUsers, id)
		u, f = *oldUser, *oldAccount
	} else if err := s.checkNewFederatedUser(o, len(groups) > 0 || p.Directory != nil); err != nil {
		return nil, err
	}
	if asserted := min(o.Asserted, s.t.meta.Time); !known || asserted >= f.Asserted {
		f.Groups, f.Asserted = groups, asserted
		u.Name, u.Email = s.freeUserName(&u, o.Name), o.Email
	}
	u.Revision, f.LoggedIn, f.Fault = s.t.meta.Index, s.t.meta.Time, ""
	s.putUser(&u)
	s.putFederatedUser(&f)
	s.assignMappedRoles(p, &f)
	return []string{string(u.ID)}, nil
}

func (s identityState) checkFederatedLogin(o *RecordFederatedLogin) (*IdentityProvider, *Error) {
	p, ok := s.t.identityProviders.Get(o.Provider)
	switch {
	case !ok:
		return nil, notFound("identity provider", o.Provider)
	case p.Disabled:
		return nil, Errorf(Forbidden, "Identity provider %s is disabled.", p.ID)
	case p.Issuer != o.Issuer:
		return nil, Errorf(Conflict, "Identity provider %s was changed during the login. Log in again.", p.ID)
	}
	return p, firstOf(
		checkID("User", o.NewUser),
		checkName("The subject", o.Subject),
		checkName("The user's name", o.Name),
		checkText("The user's email", o.Email),
		checkTexts("the groups", o.Groups, maxRoleMappings, maxText),
	)
}

func (s identityState) checkNewFederatedUser(o *RecordFederatedLogin, admitted bool) *Error {
	if !admitted {
		return Errorf(Forbidden, "None of the groups of user %s is mapped to a role.", o.Name)
	}
	_, taken := s.t.users.Get(o.NewUser)
	return firstOf(
		revised("User", string(o.NewUser), 0, 0, taken),
		checkCount("federated users", false, s.t.federatedUsers.Len(), maxFederatedUsers),
	)
}

// freeUserName returns the name, with a number added if another user of the domain has it. That
// happens when a provider gives a former user's name to a new account.
func (s identityState) freeUserName(u *User, wanted string) string {
	name := wanted
	for n := 2; ; n++ {
		if id, taken := s.t.userByName.Get(within(u.Domain, name)); !taken || id == u.ID {
			return name
		}
		suffix := fmt.Sprintf(" (%d)", n)
		name = clip(wanted, maxName-len(suffix)) + suffix
	}
}

// assignMappedRoles replaces the assignments of users with those that their groups map to. Their
// application credentials stay: each gives only those of its roles that the user has when it is used.
func (s identityState) assignMappedRoles(p *IdentityProvider, users ...*FederatedUser) {
	byGroup := map[string][]RoleMapping{}
	for _, m := range p.Mappings {
		byGroup[m.Group] = append(byGroup[m.Group], m)
	}
	for _, f := range users {
		for _, a := range collect(prefixed(&s.t.assignments, string(f.User)+sep)) {
			s.dropAssignment(a)
		}
		for _, group := range f.Groups {
			for _, m := range byGroup[group] {
				s.putAssignment(Assignment{User: f.User, Project: m.Project, Role: m.Role})
			}
		}
	}
}

// endFederatedLogins invalidates the users' tokens permanently, and suspends their credentials and
// trusts until their next login.
func (s identityState) endFederatedLogins(users []*FederatedUser) {
	for _, old := range users {
		oldUser, _ := lookup(&s.t.users, old.User)
		u, f := *oldUser, *old
		u.Revision, u.TokensFrom, f.LoggedIn = s.t.meta.Index, s.t.meta.Index, 0
		s.putUser(&u)
		s.putFederatedUser(&f)
	}
}

// checkNotFederated refuses to change the roles or groups of a federated user.
func (s identityState) checkNotFederated(id UserID) *Error {
	if f, ok := s.t.federatedUsers.Get(id); ok {
		return Errorf(Forbidden, "User %s gets its roles from the mappings of the identity provider %s. Change those instead.", id, f.Provider)
	}
	return nil
}

// checkUserOrigin keeps passwords off federated users, and local users out of providers' domains.
func (s identityState) checkUserOrigin(u *User) *Error {
	f, ok := s.t.federatedUsers.Get(u.ID)
	switch {
	case !ok:
		return s.checkNoProviderOwns(u.Domain)
	case u.PasswordHash != "":
		return Errorf(Forbidden, "User %s logs in through the identity provider %s and cannot have a password.", u.ID, f.Provider)
	}
	return nil
}

// federation checks the references of providers, and that their users have only mapped roles.
func (c *verifier) federation() {
	t := tablesOf(c.v)
	for p := range values(&t.identityProviders) {
		c.domain("identity provider "+p.ID, p.Domain)
		for _, m := range p.Mappings {
			_, project := t.projects.Get(m.Project)
			if _, role := t.roles.Get(m.Role); !project || !role {
				c.fail("a mapping of identity provider %s refers to a missing record", p.ID)
			}
		}
	}
	for f := range values(&t.federatedUsers) {
		p, provider := lookup(&t.identityProviders, f.Provider)
		if u, user := lookup(&t.users, f.User); !provider || !user || u.Domain != p.Domain || u.PasswordHash != "" {
			c.fail("federated user %s does not match its user or provider", f.User)
		}
		for a := range prefixed(&t.assignments, string(f.User)+sep) {
			gives := func(m RoleMapping) bool {
				return m.Project == a.Project && m.Role == a.Role && slices.Contains(f.Groups, m.Group)
			}
			if !slices.ContainsFunc(p.Mappings, gives) {
				c.fail("federated user %s has the assignment %+v, which no mapping gives", f.User, a)
			}
		}
	}
}
