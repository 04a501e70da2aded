package cluster

import (
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// SubnetPoolID identifies a subnet pool.
type SubnetPoolID string

// AddressScopeID identifies an address scope.
type AddressScopeID string

// SubnetPool is a set of prefixes from which subnets get ranges that do not overlap.
type SubnetPool struct {
	ID          SubnetPoolID   `json:"id"`
	Revision    uint64         `json:"revision"`
	Project     ProjectID      `json:"project"`
	Name        string         `json:"name"`
	Description string         `json:"description,omitempty"`
	Prefixes    []string       `json:"prefixes"` // canonical, of one IP version; Apply merges and sorts them
	MinBits     int            `json:"min_bits"` // the prefix lengths of its subnets
	MaxBits     int            `json:"max_bits"`
	DefaultBits int            `json:"default_bits"`
	Quota       *int64         `json:"quota,omitempty"` // for each project, in IPv4 addresses or /64 prefixes; nil or 0: none
	Shared      bool           `json:"shared,omitempty"`
	Default     bool           `json:"default,omitempty"` // at most one pool of each IP version
	Scope       AddressScopeID `json:"scope,omitempty"`
	Tags        []string       `json:"tags,omitempty"`
	Created     Time           `json:"created"`
	Updated     Time           `json:"updated"`
}

// IPVersion returns 4 or 6.
func (p *SubnetPool) IPVersion() int {
	if len(p.Prefixes) > 0 && strings.Contains(p.Prefixes[0], ":") {
		return 6
	}
	return 4
}

// AddressScope is a set of subnet pools whose prefixes do not overlap.
type AddressScope struct {
	ID        AddressScopeID `json:"id"`
	Revision  uint64         `json:"revision"`
	Project   ProjectID      `json:"project"`
	Name      string         `json:"name,omitempty"`
	IPVersion int            `json:"ip_version"`
	Shared    bool           `json:"shared,omitempty"`
}

// SubnetRequest has Apply choose the range of a new subnet from its subnet pool, so that concurrent
// requests get different ranges.
type SubnetRequest struct {
	Bits      int  `json:"bits,omitempty"` // the prefix length; 0: the pool's default
	NoGateway bool `json:"no_gateway,omitempty"`
}

// PutSubnetPool creates or replaces a subnet pool. Conflict if a subnet would be outside it.
type PutSubnetPool struct {
	Pool SubnetPool `json:"pool"`
}

// DeleteSubnetPool deletes a subnet pool that has no subnets.
type DeleteSubnetPool struct {
	ID       SubnetPoolID `json:"id"`
	Revision uint64       `json:"revision,omitempty"` // Stale unless it is the pool's; 0: any
}

// PutAddressScope creates or replaces an address scope.
type PutAddressScope struct {
	Scope AddressScope `json:"scope"`
}

// DeleteAddressScope deletes an address scope that has no subnet pools.
type DeleteAddressScope struct {
	ID AddressScopeID `json:"id"`
}

// Kind implements Op.
func (*PutSubnetPool) Kind() Kind      { return 148 }
func (*DeleteSubnetPool) Kind() Kind   { return 149 }
func (*PutAddressScope) Kind() Kind    { return 150 }
func (*DeleteAddressScope) Kind() Kind { return 151 }

// subnetPoolTables holds subnet pools and address scopes.
type subnetPoolTables struct {
	subnetPools   btree.Map[SubnetPoolID, *SubnetPool]
	subnetsFrom   btree.Map[string, SubnetID] // subnet pool, subnet
	addressScopes btree.Map[AddressScopeID, *AddressScope]
}

func (subnetPoolTables) commands() []commandDef {
	return []commandDef{
		op("PutSubnetPool", networkState.saveSubnetPool).
			guards(ungated, keepsCopies, noServer),
		op("DeleteSubnetPool", networkState.deleteSubnetPool).
			guards(ungated, keepsCopies, noServer),
		op("PutAddressScope", networkState.saveAddressScope).
			guards(ungated, keepsCopies, noServer),
		op("DeleteAddressScope", networkState.deleteAddressScope).
			guards(ungated, keepsCopies, noServer),
	}
}

func (subnetPoolTables) tables() []tableDef {
	return []tableDef{
		stored(122, func(t *tables) *btree.Map[SubnetPoolID, *SubnetPool] { return &t.subnetPools }, networkState.putSubnetPool),
		stored(123, func(t *tables) *btree.Map[AddressScopeID, *AddressScope] { return &t.addressScopes },
			networkState.putAddressScope),
		derived("subnets of subnet pools", func(t *tables) *btree.Map[string, SubnetID] { return &t.subnetsFrom }),
	}
}

func (s networkState) putSubnetPool(p *SubnetPool)     { s.t.subnetPools.Set(p.ID, p) }
func (s networkState) putAddressScope(a *AddressScope) { s.t.addressScopes.Set(a.ID, a) }

func (t *tables) subnetPoolCount(project ProjectID) int64 {
	return int64(len(chosen(&t.subnetPools, func(p *SubnetPool) bool { return p.Project == project })))
}

func (t *tables) addressScopeCount(project ProjectID) int {
	return len(chosen(&t.addressScopes, func(a *AddressScope) bool { return a.Project == project }))
}

// SubnetPool finds a subnet pool by ID.
func (v *View) SubnetPool(id SubnetPoolID) (*SubnetPool, bool) {
	return tablesOf(v).subnetPools.Get(id)
}

// SubnetPools yields every subnet pool, by ID.
func (v *View) SubnetPools() iter.Seq[*SubnetPool] { return values(&tablesOf(v).subnetPools) }

// SubnetPoolCount returns the number of subnet pools that a project owns.
func (v *View) SubnetPoolCount(project ProjectID) int64 { return tablesOf(v).subnetPoolCount(project) }

// DefaultSubnetPool finds the default subnet pool of an IP version.
func (v *View) DefaultSubnetPool(ipVersion int) (*SubnetPool, bool) {
	for p := range v.SubnetPools() {
		if p.Default && p.IPVersion() == ipVersion {
			return p, true
		}
	}
	return nil, false
}

// AddressScope finds an address scope by ID.
func (v *View) AddressScope(id AddressScopeID) (*AddressScope, bool) {
	return tablesOf(v).addressScopes.Get(id)
}

// AddressScopes yields every address scope, by ID.
func (v *View) AddressScopes() iter.Seq[*AddressScope] { return values(&tablesOf(v).addressScopes) }
