package cluster

import "slices"

// The names of the built-in roles. Admin implies member, member implies reader.
const (
	RoleAdmin  = "admin"
	RoleMember = "member"
	RoleReader = "reader"
)

// Project owns instances, images, networks and quotas. Keystone calls it a project too.
type Project struct {
	ID          ProjectID         `json:"id"`
	Revision    uint64            `json:"revision"`
	Name        string            `json:"name"` // unique in its domain
	Domain      DomainID          `json:"domain,omitempty"`
	Parent      ProjectID         `json:"parent,omitempty"` // of the same domain; "": none
	Description string            `json:"description,omitempty"`
	Disabled    bool              `json:"disabled,omitempty"`
	Tags        []string          `json:"tags,omitempty"`
	Options     map[string]any    `json:"options,omitempty"`
	Extra       map[string]string `json:"extra,omitempty"`      // further properties set by clients
	Attributes  Attributes        `json:"attributes,omitempty"` // those that are not strings

	// DefaultGroup is the ID that the default security group had in the cloud from which the project came. If it is
	// empty, that ID follows from the project's. PutProject sets it only in a project that exists, and never clears it.
	DefaultGroup SecurityGroupID `json:"default_group,omitempty"`

	// Imported keeps the ImportStep, which a change of the tags would otherwise erase.
	Imported int `json:"imported,omitempty" since:"20"`
}

// ImportTags are the tags with which a move from another cloud begins its steps 1 to 3.
var ImportTags = [...]string{1: "kilonova-import-prepared", 2: "kilonova-import-started", 3: "kilonova-imported"}

// ImportStep returns the last step that a move into the project has begun, or 0.
func (p *Project) ImportStep() int {
	for step := len(ImportTags) - 1; step > p.Imported && step > 0; step-- {
		if slices.Contains(p.Tags, ImportTags[step]) {
			return step
		}
	}
	return p.Imported
}

// User is an account that can authenticate.
type User struct {
	ID             UserID            `json:"id"`
	Revision       uint64            `json:"revision"`
	Name           string            `json:"name"` // unique in its domain
	Domain         DomainID          `json:"domain,omitempty"`
	Description    string            `json:"description,omitempty"`
	Email          string            `json:"email,omitempty"`
	Disabled       bool              `json:"disabled,omitempty"`
	DefaultProject ProjectID         `json:"default_project,omitempty"`
	PasswordHash   string            `json:"password_hash,omitempty"` // PHC string; "": no password, cannot log in with one
	PasswordSet    Time              `json:"password_set,omitempty"`  // tokens issued before are void
	Extra          map[string]string `json:"extra,omitempty"`
	TokensSince    Time              `json:"tokens_since,omitempty"` // tokens issued before are void, also when a user is enabled again
	TokensFrom     uint64            `json:"tokens_from,omitempty"`  // Apply sets it: tokens issued at earlier indexes are void.
	Attributes     Attributes        `json:"attributes,omitempty"`   // extra attributes that are not strings
	Options        Attributes        `json:"options,omitempty"`
	TOTP           TOTPState         `json:"totp,omitzero"`
}

// Role is a named set of permissions.
type Role struct {
	ID          RoleID   `json:"id"`
	Revision    uint64   `json:"revision"`
	Name        string   `json:"name"`             // unique among those of its domain
	Domain      DomainID `json:"domain,omitempty"` // that it is for alone; "": for all. Here the default one is DefaultDomainID
	Description string   `json:"description,omitempty"`
	BuiltIn     bool     `json:"built_in,omitempty"` // admin, member, operator, reader: cannot be deleted
	Implies     []RoleID `json:"implies,omitempty"`  // that its holder has, too

	Attributes Attributes `json:"attributes,omitempty"`
	Options    Attributes `json:"options,omitempty"`
}

// Assignment grants a role to a user or a user group. Its scope is a project, a domain or, if both
// are empty, the system.
type Assignment struct {
	User      UserID      `json:"user"`
	Group     UserGroupID `json:"group,omitempty"` // then User is empty
	Project   ProjectID   `json:"project,omitempty"`
	Domain    DomainID    `json:"domain,omitempty"`    // here the default one is DefaultDomainID
	Inherited bool        `json:"inherited,omitempty"` // not there, but in all projects below
	Role      RoleID      `json:"role"`
}

// Credential is an application credential: a secret with part of its user's roles in one project.
type Credential struct {
	ID           CredentialID `json:"id"`
	Revision     uint64       `json:"revision"`
	Name         string       `json:"name"` // unique for its user
	Description  string       `json:"description,omitempty"`
	User         UserID       `json:"user"`
	Project      ProjectID    `json:"project"`
	Roles        []RoleID     `json:"roles"`
	SecretHash   Hash         `json:"secret_hash"` // SHA-256; the secret is 64 random bytes, so a slow hash adds nothing
	Expires      Time         `json:"expires,omitempty"`
	Unrestricted bool         `json:"unrestricted,omitempty"`
	Created      Time         `json:"created"`
	AccessRules  []string     `json:"access_rules,omitempty"` // IDs; none: every request is allowed
}

// Revocation invalidates tokens before they expire.
type Revocation struct {
	Token   TokenID `json:"token"`   // audit ID, or the first audit ID of a chain
	Expires Time    `json:"expires"` // when the token would have expired; then the entry can go
}
