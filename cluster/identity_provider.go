package cluster

import (
	"iter"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tidwall/btree"
)

// IdentityProvider is an OpenID Connect provider or a directory through which users log in. Its users
// live in a domain of its own, so their names cannot collide with those of local users.
type IdentityProvider struct {
	ID          string   `json:"id"` // chosen by the administrator; part of the login URL
	Revision    uint64   `json:"revision"`
	Domain      DomainID `json:"domain"` // created with the provider
	DisplayName string   `json:"display_name,omitempty"`
	Disabled    bool     `json:"disabled,omitempty"`

	Issuer       string   `json:"issuer"`
	ClientID     string   `json:"client_id"`
	ClientSecret string   `json:"client_secret,omitempty"` // "": a public client
	CA           string   `json:"ca,omitempty"`            // PEM; "": the host's trust store
	Audiences    []string `json:"audiences,omitempty"`     // accepted in addition to ClientID
	Scopes       []string `json:"scopes,omitempty"`        // requested in addition to "openid"

	UserClaim   string        `json:"user_claim"`
	GroupsClaim string        `json:"groups_claim"`
	Mappings    []RoleMapping `json:"mappings,omitempty"`

	// AuthorizationTTL is how long after a user's latest login the user's tokens, application
	// credentials and trusts keep working.
	AuthorizationTTL time.Duration `json:"authorization_ttl"`

	// Directory is set for an LDAP directory, which uses none of the settings of OpenID Connect but CA.
	Directory *Directory `json:"directory,omitempty"`
	Fault     string     `json:"fault,omitempty"` // why the last recheck of the directory failed; Apply sets it
}

// RoleMapping gives the members of one of the provider's groups a role on a project.
type RoleMapping struct {
	Group   string    `json:"group"`
	Project ProjectID `json:"project"`
	Role    RoleID    `json:"role"`
}

// Limits of identity providers.
const (
	maxIdentityProviders = 16
	maxRoleMappings      = 1024
	maxProviderListed    = 32 // audiences or scopes
	minAuthorizationTTL  = time.Minute
	maxAuthorizationTTL  = 366 * Day
)

// PutIdentityProvider creates or replaces a provider (see the note on Put ops in identity_ops.go).
// Creating one also creates its domain, under the provider's ID as the name. Changed mappings apply
// to its users at once. Disabling it ends their logins. A longer AuthorizationTTL extends only the
// logins that have not expired.
type PutIdentityProvider struct {
	Provider IdentityProvider `json:"provider"`
}

// DeleteIdentityProvider removes a provider and its users. It removes the provider's domain too,
// unless that has projects, groups or roles.
type DeleteIdentityProvider struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutIdentityProvider) Kind() Kind    { return 365 }
func (*DeleteIdentityProvider) Kind() Kind { return 366 }
func (*RecordFederatedLogin) Kind() Kind   { return 367 }

// federationTables holds identity providers and their users.
type federationTables struct {
	identityProviders btree.Map[string, *IdentityProvider]
	federatedUsers    btree.Map[UserID, *FederatedUser]
	userBySubject     btree.Map[string, UserID] // provider, subject
}

func (federationTables) commands() []commandDef {
	return []commandDef{
		op("PutIdentityProvider", identityState.saveIdentityProvider).
			guards(ungated, keepsCopies, noServer),
		op("DeleteIdentityProvider", identityState.deleteIdentityProvider).
			guards(ungated, keepsCopies, noServer),
		op("RecordFederatedLogin", identityState.recordFederatedLogin).
			guards(ungated, keepsCopies, noServer),
		op("RecheckDirectory", identityState.recheckDirectory).
			guards(commandSet16, keepsCopies, noServer),
		op("SetRecoveryCodes", identityState.setRecoveryCodes).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (federationTables) tables() []tableDef {
	return []tableDef{
		stored(147, func(t *tables) *btree.Map[string, *IdentityProvider] { return &t.identityProviders }, identityState.putIdentityProvider),
		stored(148, func(t *tables) *btree.Map[UserID, *FederatedUser] { return &t.federatedUsers }, identityState.putFederatedUser),
		derived("users by subject", func(t *tables) *btree.Map[string, UserID] { return &t.userBySubject }),
	}
}

// IdentityProvider finds a provider by ID.
func (v *View) IdentityProvider(id string) (*IdentityProvider, bool) {
	return tablesOf(v).identityProviders.Get(id)
}

// IdentityProviders yields all providers, by ID.
func (v *View) IdentityProviders() iter.Seq[*IdentityProvider] {
	return values(&tablesOf(v).identityProviders)
}

// MappedGroups returns those of the groups that a mapping names, sorted and without duplicates.
func (p *IdentityProvider) MappedGroups(groups []string) []string {
	var kept []string
	for _, m := range p.Mappings {
		if slices.ContainsFunc(groups, func(g string) bool { return p.sameGroup(g, m.Group) }) {
			kept = append(kept, m.Group)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(kept)))
}

// Check returns an error with the code Invalid if a field is malformed. It does not check that the
// projects and roles of the mappings exist.
func (p *IdentityProvider) Check() error {
	if err := p.check(maxCABundle); err != nil {
		return err
	}
	return nil
}

func (p *IdentityProvider) check(caLimit int) *Error {
	if checkID("", p.ID) != nil {
		return Errorf(Invalid, "The identity provider's name %.80q is not valid: use up to %d letters, digits, '.', '_' and '-'", p.ID, maxID)
	}
	if p.Directory != nil {
		return p.checkDirectory(caLimit)
	}
	if p.AuthorizationTTL < minAuthorizationTTL || p.AuthorizationTTL > maxAuthorizationTTL {
		return Errorf(Invalid, "The authorization TTL must be between 1 minute and %d days", maxAuthorizationTTL/Day)
	}
	if slices.Contains(p.Audiences, "") || slices.Contains(p.Scopes, "") {
		return Errorf(Invalid, "An audience or scope must not be empty")
	}
	return firstOf(
		checkID("Domain", p.Domain),
		checkText("The display name", p.DisplayName),
		checkName("The issuer", p.Issuer),
		checkIssuer(p.Issuer),
		checkName("The client ID", p.ClientID),
		checkRunes("The client secret", p.ClientSecret, maxPropertyLen, unicode.IsControl),
		checkLines("The CA certificate", p.CA, caLimit),
		checkTexts("the audiences", p.Audiences, maxProviderListed, maxText),
		checkTexts("the scopes", p.Scopes, maxProviderListed, maxText),
		checkName("The user name claim", p.UserClaim),
		checkName("The groups claim", p.GroupsClaim),
		checkAmount("The number of mappings", int64(len(p.Mappings)), 0, maxRoleMappings),
	)
}

// maxCABundle is the length of the longest list of CA certificates that a record holds. A distribution's
// bundle fits, and so does the record into a log entry.
const maxCABundle = 384 << 10

// caLimit returns the length of the longest list of CA certificates that every node accepts.
func (t *tables) caLimit() int {
	if t.allKnow(commandSet15) {
		return maxCABundle
	}
	return maxLongText
}

// checkIssuer requires TLS except on loopback, because the issuer's keys decide who logs in. The
// refusal does not repeat the URL, which may contain a password.
func checkIssuer(issuer string) *Error {
	u, err := url.Parse(issuer)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(issuer, "?# ") {
		return Errorf(Invalid, "The issuer must be a URL without a user, query or fragment, such as https://login.example.org")
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	if u.Scheme != "https" && (u.Scheme != "http" || !ip.IsLoopback() && u.Hostname() != "localhost") {
		return Errorf(Invalid, "The issuer must be an https URL; http is allowed only for a loopback address")
	}
	return nil
}

func (s identityState) putIdentityProvider(p *IdentityProvider) { s.t.identityProviders.Set(p.ID, p) }

func (s identityState) saveIdentityProvider(o *PutIdentityProvider) ([]string, *Error) {
	p := o.Provider
	old, exists := lookup(&s.t.identityProviders, p.ID)
	if err := firstOf(
		p.check(s.t.caLimit()),
		revised("Identity provider", p.ID, p.Revision, old.Revision, exists),
		checkCount("identity providers", exists, s.t.identityProviders.Len(), maxIdentityProviders),
		s.checkMappings(p.Mappings),
	); err != nil {
		return nil, err
	}
	users := collect(s.t.federatedUsersOf(p.ID))
	switch {
	case !exists:
		if err := s.createProviderDomain(&p); err != nil {
			return nil, err
		}
	case p.Domain != old.Domain:
		return nil, Errorf(Invalid, "The domain of an identity provider cannot be changed")
	case (p.Directory == nil) != (old.Directory == nil):
		return nil, Errorf(Invalid, "A directory cannot become an OpenID Connect provider, nor the reverse.")
	case p.Issuer != old.Issuer && len(users) > 0:
		// A subject is unique only for its issuer, so another issuer's users could take over these.
		return nil, Errorf(Conflict, "The issuer of identity provider %s cannot be changed while it has users. "+
			"Add another provider, or delete the users first.", p.ID)
	}
	if p.AuthorizationTTL > old.AuthorizationTTL {
		s.endFederatedLogins(expiredLogins(users, old.AuthorizationTTL, s.t.meta.Time))
	}
	p.Revision, p.Fault = s.t.meta.Index, old.Fault
	s.putIdentityProvider(&p)
	if !slices.Equal(p.Mappings, old.Mappings) {
		s.assignMappedRoles(&p, users...)
	}
	if p.Disabled && !old.Disabled {
		s.endFederatedLogins(users)
	}
	return []string{p.ID}, nil
}

func (s identityState) checkMappings(mappings []RoleMapping) *Error {
	for _, m := range mappings {
		if err := firstOf(checkName("The group of a mapping", m.Group), s.checkProjectIs(m.Project)); err != nil {
			return err
		}
		role, ok := s.t.roles.Get(m.Role)
		if !ok {
			return missingRole(m.Role)
		}
		if project, _ := s.t.projects.Get(m.Project); role.Domain != "" && string(role.Domain) != project.Domain.String() {
			return Errorf(Forbidden, "Role %s belongs to domain %s and cannot be assigned outside it.", role.ID, role.Domain)
		}
	}
	return nil
}

func (s identityState) createProviderDomain(p *IdentityProvider) *Error {
	_, err := s.saveDomain(&PutDomain{Domain: Domain{ID: p.Domain, Name: p.ID, Description: "Users of the identity provider " + p.ID}})
	if err != nil && err.Code == Conflict {
		return Errorf(Conflict, "A domain named %s exists already. An identity provider needs a domain of its own, so choose another name.", p.ID)
	}
	return err
}

func (s identityState) deleteIdentityProvider(o *DeleteIdentityProvider) ([]string, *Error) {
	p, ok := s.t.identityProviders.Get(o.ID)
	if !ok {
		return nil, notFound("identity provider", o.ID)
	}
	s.removeUsers(chosen(&s.t.users, func(u *User) bool { return u.Domain == p.Domain })...)
	s.t.identityProviders.Delete(p.ID)
	others := len(chosen(&s.t.projects, func(x *Project) bool { return x.Domain == p.Domain })) +
		len(chosen(&s.t.userGroups, func(x *UserGroup) bool { return x.Domain == p.Domain })) +
		len(chosen(&s.t.roles, func(x *Role) bool { return x.Domain == p.Domain }))
	if others == 0 {
		s.dropAssignments(func(a Assignment) bool { return a.Domain == p.Domain })
		s.t.domains.Delete(p.Domain)
	}
	return []string{p.ID}, nil
}

// dropMappings removes the mappings to a deleted project or role. The caller removes the
// assignments that they produced.
func (s identityState) dropMappings(which func(RoleMapping) bool) {
	for _, old := range chosen(&s.t.identityProviders, func(p *IdentityProvider) bool { return slices.ContainsFunc(p.Mappings, which) }) {
		p := *old
		p.Mappings, p.Revision = slices.DeleteFunc(slices.Clone(old.Mappings), which), s.t.meta.Index
		s.putIdentityProvider(&p)
	}
}

// checkNoProviderOwns refuses to delete a provider's domain, or to create a local user in it.
func (s identityState) checkNoProviderOwns(d DomainID) *Error {
	for p := range values(&s.t.identityProviders) {
		if p.Domain == d {
			return Errorf(Forbidden, "Domain %s is managed by the identity provider %s.", d, p.ID)
		}
	}
	return nil
}
