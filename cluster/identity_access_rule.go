package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// AccessRule allows one kind of API request to the application credentials that name it. It belongs
// to a user, never changes, and outlives those credentials.
type AccessRule struct {
	ID      string `json:"id"`
	User    UserID `json:"user"`
	Service string `json:"service"` // a service type
	Method  string `json:"method"`
	Path    string `json:"path"` // may contain *, ** and {name}
}

func (r *AccessRule) key() string { return key(string(r.User), r.ID) }

// Limits of access rules.
const (
	// MaxAccessRulesOfCredential is how many access rules one application credential can have.
	MaxAccessRulesOfCredential = 128

	maxAccessRules       = 131_072
	maxAccessRulesOfUser = 1024
)

// DeleteAccessRule removes an access rule. Forbidden while an application credential has it.
// PutCredential creates access rules.
type DeleteAccessRule struct {
	User UserID `json:"user"`
	ID   string `json:"id"`
}

// Kind implements Op.
func (*DeleteAccessRule) Kind() Kind { return 307 }

// accessRuleTables holds access rules.
type accessRuleTables struct {
	accessRules btree.Map[string, *AccessRule] // user, rule
}

func (accessRuleTables) commands() []commandDef {
	return []commandDef{
		op("DeleteAccessRule", identityState.deleteAccessRule).
			guards(ungated, keepsCopies, noServer),
	}
}

func (accessRuleTables) tables() []tableDef {
	return []tableDef{
		stored(108, func(t *tables) *btree.Map[string, *AccessRule] { return &t.accessRules }, identityState.putAccessRule),
	}
}

// AccessRule finds one of a user's access rules by ID.
func (v *View) AccessRule(u UserID, id string) (*AccessRule, bool) {
	return tablesOf(v).accessRules.Get(key(string(u), id))
}

// AccessRulesOf yields a user's access rules, by ID.
func (v *View) AccessRulesOf(u UserID) iter.Seq[*AccessRule] {
	return prefixed(&tablesOf(v).accessRules, string(u)+sep)
}

func (s identityState) putAccessRule(r *AccessRule) { s.t.accessRules.Set(r.key(), r) }

// checkAccessRules checks the access rules of an application credential, of which added are new.
func (s identityState) checkAccessRules(c *Credential, added []AccessRule) *Error {
	if n := max(len(c.AccessRules), len(added)); n > MaxAccessRulesOfCredential {
		return Errorf(Invalid, "An application credential can have at most %d access rules.", MaxAccessRulesOfCredential)
	}
	for _, r := range added {
		_, exists := s.t.accessRules.Get(r.key())
		if err := firstOf(
			checkID("Access rule", r.ID),
			revised("Access rule", r.ID, 0, 0, exists),
			oneOf("The user of an access rule", r.User, c.User),
			checkName("The service of an access rule", r.Service),
			checkName("The method of an access rule", r.Method),
			checkName("The path of an access rule", r.Path),
		); err != nil {
			return err
		}
	}
	for _, id := range c.AccessRules {
		_, exists := s.t.accessRules.Get(key(string(c.User), id))
		if !exists && !slices.ContainsFunc(added, func(r AccessRule) bool { return r.ID == id }) {
			return notFound("access rule", id)
		}
	}
	if len(added) == 0 {
		return nil
	}
	own := len(collect(prefixed(&s.t.accessRules, string(c.User)+sep)))
	return firstOf(
		checkCount("access rules of one user", false, own+len(added)-1, maxAccessRulesOfUser),
		checkCount("access rules", false, s.t.accessRules.Len()+len(added)-1, maxAccessRules),
	)
}

func (s identityState) deleteAccessRule(o *DeleteAccessRule) ([]string, *Error) {
	r, ok := s.t.accessRules.Get(key(string(o.User), o.ID))
	if !ok {
		return nil, notFound("access rule", o.ID)
	}
	for c := range resolved(&s.t.credentialName, &s.t.credentials, string(o.User)+sep) {
		if slices.Contains(c.AccessRules, o.ID) {
			return nil, Errorf(Forbidden, "Access rule %s is in use by application credential %s.", o.ID, c.ID)
		}
	}
	s.t.accessRules.Delete(r.key())
	return []string{o.ID}, nil
}
