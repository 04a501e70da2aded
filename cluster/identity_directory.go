package cluster

import (
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Directory makes an IdentityProvider an LDAP directory, whose users log in with their passwords.
// Their subjects are their UUIDs there. Their logins do not expire, because the leader rechecks them.
type Directory struct {
	Schema        string        `json:"schema"` // "ad" for Active Directory, or "ldap"
	URLs          []string      `json:"urls"`   // tried in order; ldap:// uses StartTLS
	BindDN        string        `json:"bind_dn"`
	BindPassword  string        `json:"bind_password"`
	BaseDN        string        `json:"base_dn"`
	GroupBaseDN   string        `json:"group_base_dn,omitempty"` // "": BaseDN
	UserAttribute string        `json:"user_attribute"`          // holds the login name
	UserFilter    string        `json:"user_filter,omitempty"`   // that users must match too
	Recheck       time.Duration `json:"recheck"`                 // the interval between rechecks
}

// Limits of directories.
const (
	maxDirectoryURLs = 8
	minRecheck       = time.Second
	// MaxRecheckedUsers is how many users one RecheckDirectory may name.
	MaxRecheckedUsers = 64
)

// RecheckDirectory stores what a directory says about users who have logged in, or why it could not
// be asked. It is Stale unless Revision is the provider's. It skips a user who has logged in since Read.
type RecheckDirectory struct {
	Provider string          `json:"provider"`
	Revision uint64          `json:"revision"`
	Read     Time            `json:"read"` // the time of the view from which the users were taken
	Users    []RecheckedUser `json:"users,omitempty"`
	Fault    string          `json:"fault,omitempty"`
}

// RecheckedUser is a user whose account in a directory has changed.
type RecheckedUser struct {
	User   UserID   `json:"user"`
	Groups []string `json:"groups,omitempty"`
	// Revoked says why the user may no longer log in. It ends the login and takes all roles away.
	Revoked string `json:"revoked,omitempty"`
	// Fault says why the user could not be checked.
	Fault string `json:"fault,omitempty"`
}

// Kind implements Op.
func (*RecheckDirectory) Kind() Kind { return 830 }

// DirectoryOf finds the directory whose users are in a domain.
func (v *View) DirectoryOf(d DomainID) (*IdentityProvider, bool) {
	for p := range v.IdentityProviders() {
		if p.Directory != nil && p.Domain == d {
			return p, true
		}
	}
	return nil, false
}

// GroupsOfMappings returns the groups that the mappings name, sorted and without duplicates.
func (p *IdentityProvider) GroupsOfMappings() (groups []string) {
	for _, m := range p.Mappings {
		groups = append(groups, m.Group)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// MappedRolesLost returns the event for a directory's user who has lost roles since an earlier view. The
// proposer records it, not Apply, because new rules for groups take effect before all nodes are upgraded.
func (v *View) MappedRolesLost(before *View, id UserID) (_ ReportedEvent, ok bool) {
	var lost []string
	for a := range before.AssignmentsOf(string(id)) {
		project, _ := lookup(&tablesOf(before).projects, a.Project)
		if role, found := before.Role(a.Role); found && !v.Assigned(a) {
			lost = append(lost, role.Name+" in "+project.Name)
		}
	}
	slices.Sort(lost)
	return ReportedEvent{Audit: Audit{
		Action: "user.roles_removed", ObjectType: "user", Object: string(id), Admin: true,
		Detail: "The user's groups in the directory no longer give " + strings.Join(lost, ", ") + ". `kilonova ldap test` shows the groups and mappings.",
	}}, len(lost) > 0
}

// sameGroup compares two names of groups. Those of a directory ignore case. Its commands carry the text
// of the mappings that apply, which only the directory can decide.
func (p *IdentityProvider) sameGroup(a, b string) bool {
	return a == b || p.Directory != nil && strings.EqualFold(a, b)
}

func (p *IdentityProvider) checkDirectory(caLimit int) *Error {
	d := p.Directory
	if len(d.URLs) == 0 || len(d.URLs) > maxDirectoryURLs {
		return Errorf(Invalid, "A directory needs 1 to %d servers.", maxDirectoryURLs)
	}
	if slices.ContainsFunc(d.URLs, func(text string) bool {
		u, err := url.Parse(text)
		return err != nil || u.Scheme != "ldaps" && u.Scheme != "ldap" || u.Hostname() == "" || text != u.Scheme+"://"+u.Host
	}) { // The refusal does not repeat the URL, which may contain a password.
		return Errorf(Invalid, "A server must be a URL without a user or a path, such as ldaps://dc1.example.org.")
	}
	if d.Recheck < minRecheck || d.Recheck > Day {
		return Errorf(Invalid, "The interval between rechecks must be from 1 second to 1 day.")
	}
	if d.BindPassword == "" {
		return Errorf(Invalid, "The password of the service account must not be empty.")
	}
	return firstOf(
		checkID("Domain", p.Domain),
		checkText("The display name", p.DisplayName),
		oneOf("The schema", d.Schema, "ad", "ldap"),
		checkTexts("the servers", d.URLs, maxDirectoryURLs, maxText),
		checkName("The service account", d.BindDN),
		checkRunes("The password of the service account", d.BindPassword, maxPropertyLen, unicode.IsControl),
		checkName("The base DN", d.BaseDN),
		checkText("The base DN of groups", d.GroupBaseDN),
		checkName("The user attribute", d.UserAttribute),
		checkRunes("The user filter", d.UserFilter, maxPropertyLen, unicode.IsControl),
		checkLines("The CA certificate", p.CA, caLimit),
		checkAmount("The number of mappings", int64(len(p.Mappings)), 0, maxRoleMappings),
	)
}

func (s identityState) recheckDirectory(o *RecheckDirectory) ([]string, *Error) {
	old, ok := s.t.identityProviders.Get(o.Provider)
	switch {
	case !ok || old.Directory == nil:
		return nil, notFound("directory", o.Provider)
	case old.Revision != o.Revision:
		return nil, Errorf(Stale, "Directory %s was changed in the meantime.", old.ID)
	case len(o.Users) > MaxRecheckedUsers:
		return nil, Errorf(Invalid, "A recheck can name at most %d users.", MaxRecheckedUsers)
	}
	p := *old
	p.Fault = eventText(o.Fault, maxPropertyLen)
	s.putIdentityProvider(&p)
	if failed := p.Fault != ""; failed != (old.Fault != "") {
		e := &LogEvent{Action: "directory.reachable", ObjectType: "directory", Object: p.ID, ObjectName: p.ID}
		if failed {
			e.Action, e.Failed, e.Message = "directory.unreachable", true, p.Fault
		}
		s.event().announce(e)
	}
	for _, u := range o.Users {
		if f, ok := s.t.federatedUsers.Get(u.User); ok && f.Provider == p.ID && f.LoggedIn <= o.Read {
			s.recheckUser(&p, *f, u)
		}
	}
	return []string{p.ID}, nil
}

func (s identityState) recheckUser(p *IdentityProvider, f FederatedUser, found RecheckedUser) {
	if f.Groups = p.MappedGroups(found.Groups); found.Revoked != "" {
		f.Groups = nil
	}
	u, _ := lookup(&s.t.users, f.User)
	if found.Fault != "" && f.Fault == "" {
		s.event().announce(&LogEvent{
			Action: "directory.user_unchecked", Failed: true, Message: "User " + u.Name + ": " + found.Fault,
			ObjectType: "directory", Object: p.ID, ObjectName: p.ID,
		})
	}
	f.Fault = eventText(found.Fault, maxPropertyLen)
	s.putFederatedUser(&f)
	s.assignMappedRoles(p, &f)
	if found.Revoked != "" && f.LoggedIn != 0 {
		s.endFederatedLogins([]*FederatedUser{&f})
		s.event().announce(&LogEvent{Action: "user.revoked", Message: found.Revoked, ObjectType: "user", Object: string(u.ID), ObjectName: u.Name})
	}
}
