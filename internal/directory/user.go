package directory

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// User is an account in a directory.
type User struct {
	// ID survives a rename. It is the entryUUID, or the bytes of the objectGUID in hexadecimal.
	ID       string
	DN       string
	Name     string
	Email    string
	Disabled bool    // or expired; a lockout after wrong passwords does not count
	Groups   []Group // at any depth
}

// Group is a group that a user is in.
type Group struct{ Name, DN string }

// GroupNames returns the names and the DNs of the user's groups. A mapping may have either.
func (u *User) GroupNames() (names []string) {
	for _, g := range u.Groups {
		names = append(names, g.Name, g.DN)
	}
	return names
}

// UserNamed finds a user by the login name, which in Active Directory may be the principal name too.
func (c *Conn) UserNamed(name string) (*User, error) {
	filter := equals(c.settings.UserAttribute, name)
	if c.settings.Schema == ActiveDirectory {
		filter = "(|" + filter + equals("userPrincipalName", name) + ")"
	}
	return c.user(filter)
}

// UserWithID finds a user by User.ID.
func (c *Conn) UserWithID(id string) (*User, error) {
	if c.settings.Schema != ActiveDirectory {
		return c.user(equals("entryUUID", id))
	}
	guid, err := hex.DecodeString(id)
	if err != nil {
		return nil, ErrNoUser
	}
	return c.user(equals("objectGUID", string(guid)))
}

// CheckPassword returns ErrPassword unless the user can log in with the password. Afterwards the
// connection is no longer the service account's, so this must be its last use.
func (c *Conn) CheckPassword(u *User, password string) error {
	if password == "" {
		return ErrPassword
	}
	err := c.ldap.Bind(u.DN, password)
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultInappropriateAuthentication, ldap.LDAPResultConstraintViolation) {
		return ErrPassword
	}
	return err
}

func (c *Conn) user(filter string) (*User, error) {
	s := &c.settings
	attributes := []string{s.UserAttribute, "mail", "entryUUID", "pwdAccountLockedTime", "nsAccountLock", "shadowExpire"}
	if s.Schema == ActiveDirectory {
		filter += "(objectCategory=person)(objectClass=user)"
		attributes = []string{s.UserAttribute, "mail", "objectGUID", "objectSid", "primaryGroupID", "userAccountControl", "accountExpires"}
	}
	found, err := c.search(s.BaseDN, "(&"+filter+s.UserFilter+")", attributes...)
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, ErrNoUser
	case len(found) > 1:
		return nil, fmt.Errorf("%w: %d entries have the name", ErrNoUser, len(found))
	}
	e := found[0]
	u := &User{DN: e.DN, Name: e.GetEqualFoldAttributeValue(s.UserAttribute), Email: e.GetEqualFoldAttributeValue("mail")}
	if s.Schema == ActiveDirectory {
		u.ID, u.Disabled = hex.EncodeToString(e.GetEqualFoldRawAttributeValue("objectGUID")), disabledInAD(e, time.Now())
		u.Groups, err = c.groupsInAD(e)
	} else {
		u.ID, u.Disabled = e.GetEqualFoldAttributeValue("entryUUID"), disabledInLDAP(e, time.Now())
		u.Groups, err = c.groupsInLDAP(u)
	}
	if err == nil && (u.ID == "" || u.Name == "") {
		err = fmt.Errorf("the service account cannot read the UUID or the attribute %s of %s", s.UserAttribute, e.DN)
	}
	slices.SortFunc(u.Groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return u, err
}

// number returns the value of a numeric attribute, or 0 if the entry has none.
func number(e *ldap.Entry, attribute string) int64 {
	n, _ := strconv.ParseInt(e.GetEqualFoldAttributeValue(attribute), 10, 64)
	return n
}

func disabledInAD(e *ldap.Entry, now time.Time) bool {
	const (
		accountDisable = 0x2
		ticksPerSecond = 10_000_000
		secondsTo1970  = 11_644_473_600 // from 1601, when Windows' time begins
	)
	expires := number(e, "accountExpires") // 0 and the largest number mean never
	return number(e, "userAccountControl")&accountDisable != 0 || expires != 0 && expires/ticksPerSecond-secondsTo1970 <= now.Unix()
}

// disabledInLDAP knows the permanent lock of OpenLDAP's password policy, that of 389 Directory Server,
// and the expiry of a shadow account, which is in days since 1970.
func disabledInLDAP(e *ldap.Entry, now time.Time) bool {
	expires := number(e, "shadowExpire")
	return e.GetEqualFoldAttributeValue("pwdAccountLockedTime") == "000001010000Z" ||
		strings.EqualFold(e.GetEqualFoldAttributeValue("nsAccountLock"), "true") || expires > 0 && expires <= now.Unix()/(24*60*60)
}

func (c *Conn) groups(filter, nameAttribute string) (groups []Group, err error) {
	found, err := c.search(cmp.Or(c.settings.GroupBaseDN, c.settings.BaseDN), filter, nameAttribute)
	for _, e := range found {
		groups = append(groups, Group{Name: cmp.Or(e.GetEqualFoldAttributeValue(nameAttribute), e.DN), DN: e.DN})
	}
	return groups, err
}

// groupsInAD lets the server follow the chain of memberships. A user's primary group, usually Domain
// Users, does not list the user: its SID is the user's with primaryGroupID as the last four bytes.
func (c *Conn) groupsInAD(e *ldap.Entry) ([]Group, error) {
	const inChain = "member:1.2.840.113556.1.4.1941:"
	filter := equals(inChain, e.DN)
	if sid := e.GetEqualFoldRawAttributeValue("objectSid"); len(sid) > 4 {
		sid = binary.LittleEndian.AppendUint32(slices.Clone(sid[:len(sid)-4]), uint32(number(e, "primaryGroupID")))
		primary, err := c.groups(equals("objectSid", string(sid)), "sAMAccountName")
		if err != nil {
			return nil, err
		}
		for _, g := range primary {
			filter += equals("distinguishedName", g.DN) + equals(inChain, g.DN)
		}
	}
	return c.groups("(&(objectClass=group)(|"+filter+"))", "sAMAccountName")
}

// groupsInLDAP follows the memberships one level at a time. Groups may contain each other.
func (c *Conn) groupsInLDAP(u *User) (all []Group, err error) {
	member := func(dn string) string { return equals("member", dn) + equals("uniqueMember", dn) }
	seen := map[string]bool{}
	for filter := member(u.DN) + equals("memberUid", u.Name); filter != ""; {
		level, err := c.groups("(|"+filter+")", "cn")
		if err != nil {
			return nil, err
		}
		filter = ""
		for _, g := range level {
			if !seen[g.DN] {
				seen[g.DN], all, filter = true, append(all, g), filter+member(g.DN)
			}
		}
	}
	return all, nil
}
