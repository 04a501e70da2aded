package directory

import (
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// This file decides which group a mapping means. Text with an equals sign is a DN, and any other text is
// a name. The two are never compared with each other, and a name that several groups have means none of
// them, because whoever creates a group chooses its name. The server decides which spellings are equal.

func isDN(text string) bool { return strings.Contains(text, "=") }

// Matching returns those of the mapped names and DNs that mean one of the groups.
func (c *Conn) Matching(mapped []string, groups []Group) (matching []string, _ error) {
	ids, names, dns := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, g := range groups {
		ids[g.id], dns[foldDN(g.DN)] = true, true
		for _, name := range g.names {
			names[fold(name)] = true
		}
	}
	for _, text := range mapped {
		if isDN(text) && !dns[foldDN(text)] || !isDN(text) && !names[fold(text)] {
			continue // A login must not cost a search for each mapping.
		}
		meant, err := c.resolve(text)
		if err != nil {
			return nil, err
		}
		if len(meant) == 1 && ids[meant[0].id] {
			matching = append(matching, text)
		}
	}
	return matching, nil
}

// Unmatched returns a sentence for each of the mapped names and DNs that means no group.
func (c *Conn) Unmatched(mapped []string) (notes []string, _ error) {
	kind := "group"
	if c.settings.Schema == activeDirectory {
		kind = "security group"
	}
	for _, text := range mapped {
		switch meant, err := c.resolve(text); {
		case err != nil:
			return notes, err
		case isDN(text) && foldDN(text) == "":
			notes = append(notes, fmt.Sprintf("The mapping of %q matches no group, because it has an equals sign but is not a valid DN.", text))
		case len(meant) == 0:
			notes = append(notes, fmt.Sprintf("The mapping of %q matches no group: the service account finds no such %s below %s.", text, kind, c.groupBase()))
		case len(meant) > 1:
			notes = append(notes, fmt.Sprintf("The mapping of %q matches no group, because both %s and %s have that name. Map a DN instead.", text, meant[0].DN, meant[1].DN))
		}
	}
	return notes, nil
}

// resolve returns up to two groups that have a name or a DN.
func (c *Conn) resolve(text string) ([]Group, error) {
	if groups, ok := c.resolved[text]; ok {
		return groups, nil
	}
	filter, nameAttribute := c.groupSchema()
	request := &ldap.SearchRequest{BaseDN: text, Scope: ldap.ScopeBaseObject, Filter: filter, Attributes: []string{nameAttribute, "objectSid"}}
	if !isDN(text) {
		request.BaseDN, request.Scope, request.Filter = c.groupBase(), ldap.ScopeWholeSubtree, "(&"+filter+equals(nameAttribute, text)+")"
	} else if !strings.HasSuffix(foldDN(text), foldDN(c.groupBase())) {
		return nil, nil
	}
	found, err := c.first(2, request)
	if err != nil && !(isDN(text) && ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral, ldap.LDAPResultInvalidDNSyntax)) {
		return nil, fmt.Errorf("find the group %s: %w", text, err)
	}
	c.resolved[text] = c.groupsOf(found)
	return c.resolved[text], nil
}
