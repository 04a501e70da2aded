package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// RoleOperator is the built-in role that may read, switch the power of servers and use their
// consoles. A role of that name which an administrator created earlier gives none of that.
const RoleOperator = "operator"

// IsOperator reports whether r is the built-in role operator.
func (r *Role) IsOperator() bool { return r.BuiltIn && r.Name == RoleOperator }

// ServerGrant makes a user or a user group the operator of one server. It shows nothing else of the
// server's project, follows the server to another project, and ends with the server.
type ServerGrant struct {
	Server InstanceID  `json:"server"`
	User   UserID      `json:"user,omitempty"`
	Group  UserGroupID `json:"group,omitempty"` // then User is empty
}

// Holder returns the ID of the user or the group.
func (g ServerGrant) Holder() string { return string(g.User) + string(g.Group) }

// AddOperatorRole creates the built-in role operator. It is a Conflict if a role has the name.
type AddOperatorRole struct {
	ID RoleID `json:"id"`
}

// PutServerGrant stores a grant. It is idempotent.
type PutServerGrant struct {
	Grant ServerGrant `json:"grant"`
}

// DeleteServerGrant removes a grant, and so closes the consoles that depend on it.
type DeleteServerGrant struct {
	Grant ServerGrant `json:"grant"`
}

// Kind implements Op.
func (*AddOperatorRole) Kind() Kind   { return 831 }
func (*PutServerGrant) Kind() Kind    { return 832 }
func (*DeleteServerGrant) Kind() Kind { return 833 }

type serverGrantTables struct {
	serverGrants btree.Map[string, ServerGrant] // server, holder
	grantsHeld   btree.Map[string, ServerGrant] // holder, server
}

func (serverGrantTables) commands() []commandDef {
	return []commandDef{
		op("AddOperatorRole", identityState.addOperatorRole).
			guards(commandSet16, keepsCopies, noServer),
		op("PutServerGrant", identityState.grantServer).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("DeleteServerGrant", identityState.revokeServer).
			guards(commandSet16, keepsCopies, ignoresLock),
	}
}

func (serverGrantTables) tables() []tableDef {
	return []tableDef{
		stored(45, func(t *tables) *btree.Map[string, ServerGrant] { return &t.serverGrants }, identityState.putServerGrant),
		derived("server grants by holder", func(t *tables) *btree.Map[string, ServerGrant] { return &t.grantsHeld }),
	}
}

// ServerGrants yields the grants on a server, by the ID of their holder.
func (v *View) ServerGrants(id InstanceID) iter.Seq[ServerGrant] {
	return prefixed(&tablesOf(v).serverGrants, string(id)+sep)
}

// GrantedServers returns the servers of a project that are granted to a user or the user's groups.
func (v *View) GrantedServers(u UserID, p ProjectID) (granted map[InstanceID]bool) {
	return tablesOf(v).grantedServers(u, p)
}

func (t *tables) grantedServers(u UserID, p ProjectID) (granted map[InstanceID]bool) {
	for _, in := range t.serversGrantedTo(u) {
		if in.Project == p {
			if granted == nil {
				granted = map[InstanceID]bool{}
			}
			granted[in.ID] = true
		}
	}
	return granted
}

// serversGrantedTo returns the servers of all projects, some perhaps twice.
func (t *tables) serversGrantedTo(u UserID) (all []*Instance) {
	if t.grantsHeld.Len() == 0 {
		return nil
	}
	for _, holder := range t.holdersOf(u) {
		for g := range prefixed(&t.grantsHeld, holder+sep) {
			if in, ok := t.instances.Get(g.Server); ok {
				all = append(all, in)
			}
		}
	}
	return all
}

// holdersOf returns the IDs of a user and of the user's groups.
func (t *tables) holdersOf(u UserID) []string {
	holders := []string{string(u)}
	for g := range t.userGroupsOf(u) {
		holders = append(holders, string(g.ID))
	}
	return holders
}

// Administers reports whether a user has the role admin in some enabled scope, and so over the cloud.
func (v *View) Administers(u UserID) bool { return tablesOf(v).administers(u) }

func (t *tables) administers(u UserID) bool {
	admin, _ := t.roleByName.Get(RoleAdmin)
	for _, holder := range t.holdersOf(u) {
		for a := range prefixed(&t.assignments, holder+sep) {
			if p, _ := lookup(&t.projects, a.Project); a.Role == admin && !a.Inherited && !p.Disabled && !t.domainOff(p.Domain) && !t.domainOff(a.Domain) {
				return true
			}
		}
	}
	return false
}

// operatesWithoutRole reports whether the requester of a console needs no role in the token's project:
// the server is granted to them, or they are an administrator. Neither can be delegated.
func (t *tables) operatesWithoutRole(c *ConsoleToken, in *Instance) bool {
	if c.Trust != "" || c.Credential != "" || !t.allKnow(commandSet16) {
		return false
	}
	return t.administers(c.User) || c.Project == in.Project && slices.ContainsFunc(t.holdersOf(c.User), func(holder string) bool {
		_, granted := t.serverGrants.Get(key(string(in.ID), holder))
		return granted
	})
}

func (s identityState) addOperatorRole(o *AddOperatorRole) ([]string, *Error) {
	ids, err := s.saveRole(&PutRole{Role: Role{ID: o.ID, Name: RoleOperator, Description: "Reads, switches the power of servers and uses their consoles."}})
	if err == nil {
		r, _ := s.t.roles.Get(o.ID)
		builtIn := *r
		builtIn.BuiltIn = true
		s.putRole(&builtIn)
	}
	return ids, err
}

func (s identityState) putServerGrant(g ServerGrant) {
	s.t.serverGrants.Set(key(string(g.Server), g.Holder()), g)
	s.t.grantsHeld.Set(key(g.Holder(), string(g.Server)), g)
}

func (s identityState) dropServerGrants(all iter.Seq[ServerGrant]) {
	for _, g := range collect(all) {
		s.t.serverGrants.Delete(key(string(g.Server), g.Holder()))
		s.t.grantsHeld.Delete(key(g.Holder(), string(g.Server)))
	}
}

func (s identityState) dropGrantsOn(id InstanceID) {
	if s.t.serverGrants.Len() > 0 {
		s.dropServerGrants(prefixed(&s.t.serverGrants, string(id)+sep))
	}
}

// copyGrants makes the operators of one server operators of another.
func (s identityState) copyGrants(from, to InstanceID) {
	for _, g := range collect(prefixed(&s.t.serverGrants, string(from)+sep)) {
		g.Server = to
		s.putServerGrant(g)
	}
}

func (s identityState) dropGrantsOf(holder string) {
	s.dropServerGrants(prefixed(&s.t.grantsHeld, holder+sep))
}

func (t *tables) checkServerGrant(g ServerGrant) *Error {
	_, server := t.instances.Get(g.Server)
	_, user := t.users.Get(g.User)
	_, group := t.userGroups.Get(g.Group)
	switch {
	case !server:
		return missingInstance(g.Server)
	case (g.User == "") == (g.Group == ""):
		return Errorf(Invalid, "A grant needs either a user or a group.")
	case g.User != "" && !user:
		return missingUser(g.User)
	case g.Group != "" && !group:
		return missingUserGroup(g.Group)
	}
	return nil
}

func (s identityState) grantServer(o *PutServerGrant) ([]string, *Error) {
	g := o.Grant
	_, exists := s.t.serverGrants.Get(key(string(g.Server), g.Holder()))
	if err := firstOf(
		s.t.checkServerGrant(g),
		checkCount("operators of one server", exists, len(collect(prefixed(&s.t.serverGrants, string(g.Server)+sep))), maxListed),
	); err != nil {
		return nil, err
	}
	s.putServerGrant(g)
	return []string{string(g.Server)}, nil
}

func (s identityState) revokeServer(o *DeleteServerGrant) ([]string, *Error) {
	g, ok := s.t.serverGrants.Get(key(string(o.Grant.Server), o.Grant.Holder()))
	if !ok {
		return nil, Errorf(NotFound, "%.64s is not an operator of this server.", o.Grant.Holder())
	}
	s.dropServerGrants(slices.Values([]ServerGrant{g}))
	return []string{string(g.Server)}, nil
}

// serverGrants checks that each grant has its server and its holder.
func (c *verifier) serverGrants() {
	for g := range values(&tablesOf(c.v).serverGrants) {
		if tablesOf(c.v).checkServerGrant(g) != nil {
			c.fail("the grant of server %s to %s refers to a missing record", g.Server, g.Holder())
		}
	}
}
