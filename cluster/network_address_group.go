package cluster

import (
	"iter"
	"net/netip"

	"github.com/tidwall/btree"
)

// AddressGroupID identifies an address group.
type AddressGroupID string

// AddressGroup is a named list of prefixes that security group rules can refer to.
type AddressGroup struct {
	ID          AddressGroupID `json:"id"`
	Revision    uint64         `json:"revision"`
	Project     ProjectID      `json:"project"`
	Name        string         `json:"name,omitempty"`
	Description string         `json:"description,omitempty"`
	Addresses   []string       `json:"addresses,omitempty"` // prefixes in canonical form
	Tags        []string       `json:"tags,omitempty"`
	Created     Time           `json:"created"`
	Updated     Time           `json:"updated"`
}

// addressGroupTables holds address groups.
type addressGroupTables struct {
	addressGroups      btree.Map[AddressGroupID, *AddressGroup]
	rulesWithAddresses btree.Map[string, SecurityGroupRuleID] // address group, rule
}

func (addressGroupTables) commands() []commandDef {
	return []commandDef{
		op("PutAddressGroup", networkState.saveAddressGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteAddressGroup", networkState.deleteAddressGroup).
			guards(ungated, keepsCopies, noServer),
	}
}

func (addressGroupTables) tables() []tableDef {
	return []tableDef{
		stored(120, func(t *tables) *btree.Map[AddressGroupID, *AddressGroup] { return &t.addressGroups },
			networkState.putAddressGroup),
		derived("rules that name address groups",
			func(t *tables) *btree.Map[string, SecurityGroupRuleID] { return &t.rulesWithAddresses }),
	}
}

func (s networkState) putAddressGroup(g *AddressGroup) { s.t.addressGroups.Set(g.ID, g) }

// AddressGroup finds an address group by ID.
func (v *View) AddressGroup(id AddressGroupID) (*AddressGroup, bool) {
	return tablesOf(v).addressGroups.Get(id)
}

// AddressGroups yields every address group, by ID.
func (v *View) AddressGroups() iter.Seq[*AddressGroup] { return values(&tablesOf(v).addressGroups) }

// RemoteAddresses returns the sorted, disjoint prefixes that the remote group or the remote address
// group of a rule stands for, in the rule's IP version.
func (v *View) RemoteAddresses(r *SecurityGroupRule) []netip.Prefix {
	if r.RemoteGroup != "" {
		return merged(v.addressesWith(r.RemoteGroup, r.EtherType))
	}
	var prefixes []netip.Prefix
	group, _ := lookup(&tablesOf(v).addressGroups, r.RemoteAddressGroup)
	for _, text := range group.Addresses {
		if p, err := netip.ParsePrefix(text); err == nil && p.Addr().Is4() == (r.EtherType == IPv4) {
			prefixes = append(prefixes, p.Masked())
		}
	}
	return merged(prefixes)
}
