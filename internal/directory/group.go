package directory

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// Group is a group below the base DN of groups.
type Group struct {
	Name, DN string

	id    string   // the SID in Active Directory, and otherwise the DN as the server spells it
	names []string // Name is the first
}

const (
	// securityGroup leaves out distribution lists, which give no rights in Windows.
	securityGroup = "(&(objectClass=group)(groupType:1.2.840.113556.1.4.803:=2147483648))"
	ldapGroup     = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=groupOfMembers)(objectClass=posixGroup)" +
		"(member=*)(uniqueMember=*)(memberUid=*))"

	// maxAlternatives is how many entries one filter asks for.
	maxAlternatives = 100
)

// groupSchema returns the filter that all groups match, and the attribute with their names.
func (c *Conn) groupSchema() (filter, nameAttribute string) {
	if c.settings.Schema == activeDirectory {
		return securityGroup, "sAMAccountName"
	}
	return ldapGroup, "cn"
}

func (c *Conn) groupBase() string { return cmp.Or(c.settings.GroupBaseDN, c.settings.BaseDN) }

func (c *Conn) groupsOf(entries []*ldap.Entry) (groups []Group) {
	_, nameAttribute := c.groupSchema()
	for _, e := range entries {
		g := Group{Name: cmp.Or(e.GetEqualFoldAttributeValue(nameAttribute), e.DN), DN: e.DN, id: e.DN, names: e.GetEqualFoldAttributeValues(nameAttribute)}
		if c.settings.Schema == activeDirectory {
			g.id = cmp.Or(string(e.GetEqualFoldRawAttributeValue("objectSid")), g.id)
		}
		groups = append(groups, g)
	}
	return groups
}

// Groups returns the groups that a user is in at any depth, sorted by name. The primary group counts.
func (c *Conn) Groups(u *User) ([]Group, error) {
	find := c.groupsInLDAP
	if c.settings.Schema == activeDirectory {
		find = c.groupsInAD
	}
	entries, err := find(u.entry)
	if err != nil {
		return nil, fmt.Errorf("read the groups of %s: %w", u.DN, err)
	}
	return slices.SortedFunc(slices.Values(c.groupsOf(entries)), func(a, b Group) int { return cmp.Compare(a.Name, b.Name) }), nil
}

// groupsInAD resolves the SIDs that Windows would put into the user's token.
func (c *Conn) groupsInAD(user *ldap.Entry) ([]*ldap.Entry, error) {
	token, err := c.entry(user.DN, "tokenGroups") // Only a search for a single entry returns it.
	if err != nil {
		return nil, err
	}
	sids := token.GetEqualFoldRawAttributeValues("tokenGroups")
	if len(sids) == 0 { // Every user has a primary group, so the attribute may not be read.
		if sids, err = c.walkSecurityGroups(user); err != nil {
			return nil, err
		}
	}
	var filters []string
	for _, sid := range sids {
		filters = append(filters, equals("objectSid", string(sid)))
	}
	return c.searchAny(c.groupBase(), securityGroup, filters)
}

// walkSecurityGroups computes tokenGroups within the user's domain. The primary group does not list the
// user: its SID is the user's with primaryGroupID as the last four bytes.
func (c *Conn) walkSecurityGroups(user *ldap.Entry) (sids [][]byte, _ error) {
	member := func(dn string) string { return equals("member", dn) }
	direct := []string{member(user.DN)}
	sid := user.GetEqualFoldRawAttributeValue("objectSid")
	if primary, err := strconv.ParseUint(user.GetEqualFoldAttributeValue("primaryGroupID"), 10, 32); err == nil && len(sid) > 4 {
		direct = append(direct, equals("objectSid", string(binary.LittleEndian.AppendUint32(slices.Clone(sid[:len(sid)-4]), uint32(primary)))))
	}
	groups, err := c.walk(cmp.Or(domainOf(user.DN), c.settings.BaseDN), securityGroup, direct, member)
	for _, g := range groups {
		sids = append(sids, g.GetEqualFoldRawAttributeValue("objectSid"))
	}
	return sids, err
}

// groupsInLDAP knows groups that list DNs, and POSIX groups (RFC 2307). Those list the uid, whichever
// attribute holds the login name, and need not list a user whose gidNumber is theirs.
func (c *Conn) groupsInLDAP(user *ldap.Entry) ([]*ldap.Entry, error) {
	member := func(dn string) string { return equals("member", dn) + equals("uniqueMember", dn) }
	direct := []string{member(user.DN)}
	for _, uid := range user.GetEqualFoldAttributeValues("uid") {
		direct = append(direct, equals("memberUid", uid))
	}
	if gid := user.GetEqualFoldAttributeValue("gidNumber"); gid != "" {
		direct = append(direct, "(&(objectClass=posixGroup)"+equals("gidNumber", gid)+")")
	}
	return c.walk(c.groupBase(), "", direct, member)
}

// walk follows memberships one level at a time, from the groups that match one of the filters. Groups
// may contain each other.
func (c *Conn) walk(base, only string, filters []string, member func(dn string) string) (all []*ldap.Entry, _ error) {
	seen := map[string]bool{}
	for len(filters) > 0 {
		level, err := c.searchAny(base, only, filters)
		if err != nil {
			return nil, err
		}
		filters = nil
		for _, g := range level {
			if !seen[g.DN] {
				seen[g.DN], all, filters = true, append(all, g), append(filters, member(g.DN))
			}
		}
	}
	return all, nil
}

// searchAny returns the groups that match the filter only, which may be empty, and one of the others.
func (c *Conn) searchAny(base, only string, filters []string) (all []*ldap.Entry, _ error) {
	_, nameAttribute := c.groupSchema()
	for some := range slices.Chunk(filters, maxAlternatives) {
		found, err := c.search(base, "(&"+only+"(|"+strings.Join(some, "")+"))", nameAttribute, "objectSid")
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}
