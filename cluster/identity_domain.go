package cluster

import "iter"

// DefaultDomainID and DefaultDomainName identify the default domain, which always exists and cannot
// be renamed or disabled. Records in it have an empty DomainID.
const (
	DefaultDomainID   = "default"
	DefaultDomainName = "Default"
)

// DomainID is 32 hexadecimal digits, as Keystone's are; "": the default domain.
type DomainID string

// String gives the ID as clients know it.
func (d DomainID) String() string {
	if d == "" {
		return DefaultDomainID
	}
	return string(d)
}

// Domain is a namespace for users, groups, roles and projects. Their names need to be unique only
// within the domain.
type Domain struct {
	ID          DomainID `json:"id"`
	Revision    uint64   `json:"revision"`
	Name        string   `json:"name"` // unique
	Description string   `json:"description,omitempty"`
	Disabled    bool     `json:"disabled,omitempty"` // none of its users logs in, and nobody to its projects

	Attributes Attributes `json:"attributes,omitempty"` // its tags are among them
	Options    Attributes `json:"options,omitempty"`
}

// UserGroupID is 32 hexadecimal digits, as Keystone's are.
type UserGroupID string

// UserGroup is Keystone's group. Its members have the roles that are assigned to it, and may belong
// to any domain.
type UserGroup struct {
	ID          UserGroupID `json:"id"`
	Revision    uint64      `json:"revision"`
	Domain      DomainID    `json:"domain,omitempty"`
	Name        string      `json:"name"` // unique in its domain
	Description string      `json:"description,omitempty"`
	Attributes  Attributes  `json:"attributes,omitempty"`
}

// GroupUser says that a user is in a group.
type GroupUser struct {
	Group UserGroupID `json:"group"`
	User  UserID      `json:"user"`
}

// PutDomain makes or replaces a domain (see the note on Put ops in identity_ops.go).
type PutDomain struct {
	Domain Domain `json:"domain"`
}

// DeleteDomain removes a domain and all that is in it. Forbidden while it is enabled, Conflict while one of its projects owns something.
type DeleteDomain struct {
	ID DomainID `json:"id"`
}

// PutUserGroup makes or replaces a group of users.
type PutUserGroup struct {
	Group UserGroup `json:"group"`
}

// DeleteUserGroup removes a group of users, and the roles that it was given.
type DeleteUserGroup struct {
	ID UserGroupID `json:"id"`
}

// PutGroupUser adds a user to a group. It is idempotent.
type PutGroupUser struct {
	GroupUser
}

// DeleteGroupUser removes a user from a group, and deletes the user's application credentials that
// have a role which the user has lost. It is refused with NotFound if the user is not a member.
type DeleteGroupUser struct {
	GroupUser
}

// Kind implements Op.
func (*PutDomain) Kind() Kind       { return 240 }
func (*DeleteDomain) Kind() Kind    { return 241 }
func (*PutUserGroup) Kind() Kind    { return 242 }
func (*DeleteUserGroup) Kind() Kind { return 243 }
func (*PutGroupUser) Kind() Kind    { return 244 }
func (*DeleteGroupUser) Kind() Kind { return 245 }

// Domain finds a domain by ID, but not the default one.
func (v *View) Domain(id DomainID) (*Domain, bool) { return tablesOf(v).domains.Get(id) }

// DefaultDomain returns the default domain. Its revision is 0 until it is first changed.
func (v *View) DefaultDomain() *Domain {
	if tablesOf(v).defaultDomain == nil {
		return &Domain{ID: DefaultDomainID, Name: DefaultDomainName, Description: "The default domain"}
	}
	return tablesOf(v).defaultDomain
}

// Domains yields every domain but the default one, by ID.
func (v *View) Domains() iter.Seq[*Domain] { return values(&tablesOf(v).domains) }

// DomainOff tells whether a domain is disabled, or gone.
func (v *View) DomainOff(id DomainID) bool { return tablesOf(v).domainOff(id) }

func (t *tables) domainOff(id DomainID) bool {
	if id == "" || id == DefaultDomainID {
		return false
	}
	d, ok := t.domains.Get(id)
	return !ok || d.Disabled
}

// ProjectIn finds a project of a domain by name.
func (v *View) ProjectIn(d DomainID, name string) (*Project, bool) {
	return named(&tablesOf(v).projectByName, &tablesOf(v).projects, within(d, name))
}

// UserIn finds a user of a domain by name.
func (v *View) UserIn(d DomainID, name string) (*User, bool) {
	return named(&tablesOf(v).userByName, &tablesOf(v).users, within(d, name))
}

// within is what a name is indexed under. No name holds sep.
func within(d DomainID, name string) string {
	if d == "" {
		return name
	}
	return key(string(d), name)
}

// UserGroup finds a group of users by ID.
func (v *View) UserGroup(id UserGroupID) (*UserGroup, bool) { return tablesOf(v).userGroups.Get(id) }

// UserGroups yields every group of users, by ID.
func (v *View) UserGroups() iter.Seq[*UserGroup] { return values(&tablesOf(v).userGroups) }

// UserGroupsOf yields the groups that a user is in, by ID.
func (v *View) UserGroupsOf(u UserID) iter.Seq[*UserGroup] { return tablesOf(v).userGroupsOf(u) }

func (t *tables) userGroupsOf(u UserID) iter.Seq[*UserGroup] {
	return resolved(&t.groupsWith, &t.userGroups, string(u)+sep)
}

// GroupUsers yields the members of a group, by ID.
func (v *View) GroupUsers(id UserGroupID) iter.Seq[GroupUser] {
	return prefixed(&tablesOf(v).groupUsers, string(id)+sep)
}

// InGroup tells whether a user is in a group.
func (v *View) InGroup(m GroupUser) bool {
	_, ok := tablesOf(v).groupUsers.Get(m.key())
	return ok
}

func (m GroupUser) key() string { return key(string(m.Group), string(m.User)) }
