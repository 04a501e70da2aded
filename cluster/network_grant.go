package cluster

import (
	"iter"
	"maps"
	"slices"

	"github.com/tidwall/btree"
)

// GrantKind names what a NetworkGrant allows.
type GrantKind string

// The kinds of network grants. Administrators can give the first two.
const (
	// GrantReachHosts lets a port open connections to the hosts' addresses.
	GrantReachHosts GrantKind = "reach-hosts"

	// GrantRoutable lets the addresses of an IPv6 subnet leave through routers.
	GrantRoutable GrantKind = "routable"

	// GrantOpenIngress makes the rules in Values admit every sender at one port.
	GrantOpenIngress GrantKind = "open-ingress"

	// GrantHostDNS lets the hosts' DNS servers answer for a subnet that has none.
	GrantHostDNS GrantKind = "host-dns"

	// GrantRoutedPrefixes lets the IPv6 prefixes in Values, which are extra routes, leave through a router.
	GrantRoutedPrefixes GrantKind = "routed-prefixes"
)

// GrantKinds are all kinds of network grants. It must not be changed.
var GrantKinds = []GrantKind{GrantOpenIngress, GrantReachHosts, GrantHostDNS, GrantRoutable, GrantRoutedPrefixes}

// ObjectType returns "port", "subnet" or "router": what a grant of this kind is given to.
func (k GrantKind) ObjectType() string {
	switch k {
	case GrantRoutable, GrantHostDNS:
		return "subnet"
	case GrantRoutedPrefixes:
		return "router"
	}
	return "port"
}

// NetworkGrant allows one port, subnet or router something that is closed by default. It is a record
// of its own so that no copy of its object, such as a backup or a clone, can carry it along.
type NetworkGrant struct {
	Kind   GrantKind `json:"kind"`
	Object string    `json:"object"`
	Values []string  `json:"values,omitempty"`

	// Kept says that no administrator gave the grant: it keeps what was open before command set 19.
	Kept bool `json:"kept,omitempty"`
}

// GrantChanges gives (true) or revokes (false) grants of the object of a command. The proposer must
// let only administrators give one.
type GrantChanges map[GrantKind]bool

// RevokeKeptGrants revokes the kept grants of some kinds.
type RevokeKeptGrants struct {
	Kinds []GrantKind `json:"kinds"`
}

// Kind implements Op.
func (*RevokeKeptGrants) Kind() Kind { return 597 }

// networkGrantTables holds network grants.
type networkGrantTables struct {
	networkGrants btree.Map[string, *NetworkGrant] // kind, object
}

func (networkGrantTables) commands() []commandDef {
	return []commandDef{
		op("RevokeKeptGrants", networkState.revokeKeptGrants).
			guards(commandSet19, keepsCopies, noServer),
	}
}

func (networkGrantTables) tables() []tableDef {
	return []tableDef{
		stored(129, func(t *tables) *btree.Map[string, *NetworkGrant] { return &t.networkGrants }, networkState.putGrant),
	}
}

// NetworkGrants yields all grants, by kind and object.
func (v *View) NetworkGrants() iter.Seq[*NetworkGrant] { return values(&tablesOf(v).networkGrants) }

// NetworkGrant finds the grant of a kind that an object has.
func (v *View) NetworkGrant(kind GrantKind, object string) (*NetworkGrant, bool) {
	return tablesOf(v).grant(kind, object)
}

// HasGrant reports whether an object has a grant of a kind.
func (v *View) HasGrant(kind GrantKind, object string) bool {
	_, ok := v.NetworkGrant(kind, object)
	return ok
}

func (t *tables) grant(kind GrantKind, object string) (*NetworkGrant, bool) {
	if t.networkGrants.Len() == 0 {
		return nil, false
	}
	return t.networkGrants.Get(key(string(kind), object))
}

func (s networkState) putGrant(g *NetworkGrant) {
	s.t.networkGrants.Set(key(string(g.Kind), g.Object), g)
	s.grantChanged(g.Object)
}

func (s networkState) dropGrant(kind GrantKind, object string) {
	if _, ok := s.t.grant(kind, object); ok {
		s.t.networkGrants.Delete(key(string(kind), object))
		s.grantChanged(object)
	}
}

// dropGrants revokes all grants of a deleted object.
func (s networkState) dropGrants(object string) {
	for _, kind := range GrantKinds {
		s.dropGrant(kind, object)
	}
}

// grantChanged has the nodes plan the networks and routers again that depend on an object's grants.
func (s networkState) grantChanged(object string) {
	if p, ok := s.t.ports.Get(PortID(object)); ok {
		s.portChanged(p)
	} else if subnet, ok := s.t.subnets.Get(SubnetID(object)); ok {
		s.segmentChanged(subnet.Network)
	} else if r, ok := s.t.routers.Get(RouterID(object)); ok {
		s.routerChanged(r)
	}
}

// hasGrantObject reports whether the object of a grant exists.
func (t *tables) hasGrantObject(kind GrantKind, object string) (ok bool) {
	switch kind.ObjectType() {
	case "subnet":
		_, ok = t.subnets.Get(SubnetID(object))
	case "router":
		_, ok = t.routers.Get(RouterID(object))
	default:
		_, ok = t.ports.Get(PortID(object))
	}
	return ok
}

// check refuses to give any other grant than one, and to revoke any but those of an object type.
func (c GrantChanges) check(givable GrantKind) *Error {
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		if !slices.Contains(GrantKinds, kind) || kind.ObjectType() != givable.ObjectType() || c[kind] && kind != givable {
			return Errorf(Invalid, "The grant %.32s cannot be given to a %s.", kind, givable.ObjectType())
		}
	}
	return nil
}

func (s networkState) changeGrants(object string, changes GrantChanges) {
	for _, kind := range GrantKinds {
		if give, named := changes[kind]; give {
			s.putGrant(&NetworkGrant{Kind: kind, Object: object})
		} else if named {
			s.dropGrant(kind, object)
		}
	}
}

func (s networkState) revokeKeptGrants(o *RevokeKeptGrants) ([]string, *Error) {
	for _, g := range collect(values(&s.t.networkGrants)) {
		if g.Kept && slices.Contains(o.Kinds, g.Kind) {
			s.dropGrant(g.Kind, g.Object)
		}
	}
	return nil, nil
}

// trimOpenIngress ends a port's open ingress with the rules that it belongs to, so that removing a
// rule or a group closes the port as its user expects.
func (s networkState) trimOpenIngress(p *Port) {
	old, ok := s.t.grant(GrantOpenIngress, string(p.ID))
	if !ok {
		return
	}
	g := *old
	g.Values = slices.DeleteFunc(slices.Clone(old.Values), func(id string) bool {
		r, ok := s.t.securityRules.Get(SecurityGroupRuleID(id))
		return !ok || !slices.Contains(p.SecurityGroups(), r.Group)
	})
	if len(g.Values) == 0 {
		s.dropGrant(g.Kind, g.Object)
	} else if len(g.Values) < len(old.Values) {
		s.putGrant(&g)
	}
}

// networkGrants checks that every grant has its object.
func (c *verifier) networkGrants() {
	for g := range c.v.NetworkGrants() {
		if !tablesOf(c.v).hasGrantObject(g.Kind, g.Object) {
			c.fail("%s %s has the grant %s, and does not exist", g.Kind.ObjectType(), g.Object, g.Kind)
		}
	}
}
