package directory

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// User is an account in a directory.
type User struct {
	// ID survives a rename. It is the entryUUID, or the bytes of the objectGUID in hexadecimal.
	ID       string
	DN       string
	Name     string
	Email    string
	Disabled bool // or expired; a lockout after wrong passwords does not count

	// Problem says why the entry cannot be judged, such as an attribute that cannot be read. It names
	// the entry. Such a user must not be let in.
	Problem error

	entry *ldap.Entry
}

// UserNamed finds a user by the login name. Active Directory also knows a user by the principal name,
// and by the account name with its domain, as in CORP\alice or alice@corp.example.
func (c *Conn) UserNamed(name string) (*User, error) {
	filter := equals(c.settings.UserAttribute, name)
	if c.settings.Schema != activeDirectory {
		return c.user(filter)
	}
	if domain, account, ok := strings.Cut(name, `\`); ok {
		return c.userInDomain(domain, account)
	}
	u, err := c.user("(|" + filter + equals("userPrincipalName", name) + ")")
	if account, domain, ok := strings.Cut(name, "@"); ok && err == ErrNoUser { // not if several have the name
		return c.userInDomain(domain, account)
	}
	return u, err
}

// userInDomain finds an account of the domain with a NetBIOS name or a DNS name.
func (c *Conn) userInDomain(domain, account string) (*User, error) {
	if domain == "" || account == "" {
		return nil, ErrNoUser
	}
	root, err := c.entry("", "configurationNamingContext")
	if err != nil {
		return nil, fmt.Errorf("read the root entry: %w", err)
	}
	partitions, err := c.search("CN=Partitions,"+root.GetEqualFoldAttributeValue("configurationNamingContext"),
		"(&(nETBIOSName=*)(|"+equals("nETBIOSName", domain)+equals("dnsRoot", domain)+"))", "nCName")
	if err != nil {
		return nil, err
	}
	u, err := c.user(equals("sAMAccountName", account))
	if err == nil && !slices.ContainsFunc(partitions, func(e *ldap.Entry) bool {
		return strings.EqualFold(domainOf(e.GetEqualFoldAttributeValue("nCName")), domainOf(u.DN))
	}) {
		return nil, ErrNoUser
	}
	return u, err
}

// UserWithID finds a user by User.ID.
func (c *Conn) UserWithID(id string) (*User, error) {
	if c.settings.Schema != activeDirectory {
		return c.user(equals("entryUUID", id))
	}
	guid, err := hex.DecodeString(id)
	if err != nil {
		return nil, ErrNoUser
	}
	return c.user(equals("objectGUID", string(guid)))
}

// CheckPassword returns ErrPassword unless the user can log in with the password. After an error, the
// connection is no longer the service account's.
func (c *Conn) CheckPassword(u *User, password string) error {
	if password == "" {
		return ErrPassword
	}
	err := c.ldap.Bind(u.DN, password)
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultInappropriateAuthentication, ldap.LDAPResultConstraintViolation) {
		return ErrPassword
	}
	if err != nil {
		return err
	}
	return c.bindServiceAccount()
}

// userSearch returns the search for the users who also match a filter.
func (c *Conn) userSearch(filter string) *ldap.SearchRequest {
	s := &c.settings
	attributes := []string{"objectClass", "entryUUID", "uid", "gidNumber"}
	for _, lock := range ldapLocks {
		attributes = append(attributes, lock.attribute)
	}
	if s.Schema == activeDirectory {
		filter += "(objectCategory=person)(objectClass=user)"
		attributes = []string{"objectGUID", "objectSid", "primaryGroupID", "userAccountControl", "accountExpires", "adminCount"}
	}
	return &ldap.SearchRequest{
		BaseDN: s.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: "(&" + filter + s.UserFilter + ")",
		Attributes: append(attributes, s.UserAttribute, "mail"),
	}
}

func (c *Conn) user(filter string) (*User, error) {
	found, err := c.first(2, c.userSearch(filter))
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, ErrNoUser
	case len(found) > 1:
		return nil, fmt.Errorf("%w: both %s and %s have the name", ErrNoUser, found[0].DN, found[1].DN)
	}
	return c.userOf(found[0])
}

func (c *Conn) userOf(e *ldap.Entry) (_ *User, err error) {
	u := &User{DN: e.DN, Name: e.GetEqualFoldAttributeValue(c.settings.UserAttribute), Email: e.GetEqualFoldAttributeValue("mail"), entry: e}
	id := "entryUUID"
	if c.settings.Schema == activeDirectory {
		id = "objectGUID"
		u.ID = hex.EncodeToString(e.GetEqualFoldRawAttributeValue(id))
		u.readStateInAD()
	} else {
		u.ID, err = e.GetEqualFoldAttributeValue(id), c.readStateInLDAP(u)
	}
	for _, needed := range []string{id, c.settings.UserAttribute} {
		if len(e.GetEqualFoldRawAttributeValue(needed)) == 0 {
			u.Problem = cmp.Or(u.Problem, fmt.Errorf("%s has no %s, or the service account cannot read it", e.DN, needed))
		}
	}
	return u, err
}

// CheckRights returns an error if the service account can judge hardly any user. It looks at a sample,
// since single entries may be hidden on purpose. The settings must be complete.
func (c *Conn) CheckRights() error {
	const sample = 200
	found, err := c.first(sample, c.userSearch("("+c.settings.UserAttribute+"=*)"))
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultAdminLimitExceeded,
		ldap.LDAPResultUnwillingToPerform, ldap.LDAPResultInsufficientAccessRights) {
		return nil // The server does not list its users. Each login still checks its own entry.
	}
	if err != nil {
		return err
	}
	var problems []error
	readable := 0
	for _, e := range found {
		u, err := c.userOf(e)
		switch {
		case err != nil:
			return err
		case u.Problem != nil:
			problems = append(problems, u.Problem)
		case e.GetEqualFoldAttributeValue("adminCount") != "1": // Protected accounts have permissions of their own.
			if readable++; readable > 1 { // The first may be the service account itself.
				return nil
			}
		}
	}
	if len(problems) > 0 {
		return problems[0]
	}
	return nil
}
