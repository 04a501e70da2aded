package vswitch

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// The tables in a network's namespace.
const (
	tableName     = "vswitch"
	filterTable   = "bridge " + tableName
	trackingTable = "inet " + tableName
)

// ruleset is the tables of one network. A table that does not exist is nil.
type ruleset struct{ filter, tracking *table }

func (r ruleset) exists() bool { return r.filter != nil || r.tracking != nil }

// scriptFrom returns the nftables commands that turn old into r, or "" if they are equal.
func (r ruleset) scriptFrom(old ruleset) string {
	return tableScript(filterTable, old.filter, r.filter) + tableScript(trackingTable, old.tracking, r.tracking)
}

// table is an nftables table in a form that can be compared piece by piece.
type table struct {
	chains map[string]*chain
	sets   map[string]*set

	// namesOnly marks a table that was read from the kernel. The contents of its chains and sets are
	// unknown, and are replaced.
	namesOnly bool
}

type chain struct {
	hook  string // of a base chain: its type, hook, priority and policy
	rules []string
}

// set is a set or a map.
type set struct {
	isMap      bool
	definition string
	elements   map[string]string // the values are empty in a set

	refill  bool // a change replaces all elements
	unknown bool // the elements are not known yet, or packets add them, so those in the kernel stay
}

func newTable() *table { return &table{chains: map[string]*chain{}, sets: map[string]*set{}} }

// chain returns a chain, and creates it if necessary.
func (t *table) chain(name string) *chain {
	if t.chains[name] == nil {
		t.chains[name] = &chain{}
	}
	return t.chains[name]
}

func (t *table) baseChain(name, hook string, priority int, policy string) *chain {
	c := t.chain(name)
	c.hook = fmt.Sprintf("type filter hook %s priority %d; policy %s;", hook, priority, policy)
	return c
}

func (t *table) addSet(name, keyType string) *set {
	t.sets[name] = &set{definition: "type " + keyType + ";", elements: map[string]string{}}
	return t.sets[name]
}

// addVerdictMap adds a map from the name of a link to a verdict, and returns its elements.
func (t *table) addVerdictMap(name string) map[string]string {
	s := t.addSet(name, "ifname : verdict")
	s.isMap = true
	return s.elements
}

func (c *chain) add(format string, args ...any) {
	c.rules = append(c.rules, fmt.Sprintf(format, args...))
}

func (s *set) add(element fmt.Stringer) { s.elements[element.String()] = "" }

// addAll adds the addresses of one IP version.
func (s *set) addAll(f family, addresses []netip.Addr) {
	for _, a := range addresses {
		if familyOf(a) == f {
			s.add(a)
		}
	}
}

func (s *set) kind() string {
	if s.isMap {
		return "map"
	}
	return "set"
}

func deleteTable(name string) string { return "add table " + name + "\ndelete table " + name + "\n" }

// script is a list of commands for one table.
type script struct {
	strings.Builder
	table string
}

func (s *script) command(verb, kind, rest string) {
	s.WriteString(verb + " " + kind + " " + s.table + " " + rest + "\n")
}

// tableScript changes a table in place. Deleting and recreating it would be atomic too, but the
// packets that are in its chains at that moment would find its maps empty.
func tableScript(name string, old, next *table) string {
	s := &script{table: name}
	switch {
	case next == nil && old == nil:
		return ""
	case next == nil:
		return deleteTable(name)
	case old == nil:
		old = newTable()
		fallthrough
	case old.namesOnly:
		s.WriteString("add table " + name + "\n")
	}
	var changed []string
	for _, name := range sortedKeys(next.chains) {
		c, was := next.chains[name], old.chains[name]
		if was != nil && !old.namesOnly && slices.Equal(c.rules, was.rules) {
			continue
		}
		changed = append(changed, name)
		if c.hook != "" && (was == nil || old.namesOnly) {
			s.command("add", "chain", name+" { "+c.hook+" }")
		} else if was == nil {
			s.command("add", "chain", name)
		}
		if was != nil {
			s.command("flush", "chain", name)
		}
	}
	for _, name := range sortedKeys(next.sets) {
		s.changeSet(name, old.sets[name], next.sets[name], old.namesOnly)
	}
	for _, name := range changed {
		for _, rule := range next.chains[name].rules {
			s.command("add", "rule", name+" "+rule)
		}
	}
	// Chains and sets can be deleted only when nothing refers to them.
	oldChains := missingFrom(next.chains, old.chains)
	for _, name := range oldChains {
		s.command("flush", "chain", name)
	}
	for _, name := range missingFrom(next.sets, old.sets) {
		s.command("delete", old.sets[name].kind(), name)
	}
	for _, name := range oldChains {
		s.command("delete", "chain", name)
	}
	return s.String()
}

func (s *script) changeSet(name string, old, next *set, namesOnly bool) {
	if old == nil || namesOnly {
		s.command("add", next.kind(), name+" { "+next.definition+" }")
	}
	var have map[string]string
	switch {
	case next.unknown:
		return
	case old == nil:
	case namesOnly || old.unknown || next.refill && !maps.Equal(old.elements, next.elements):
		s.command("flush", next.kind(), name)
	default:
		have = old.elements
	}
	var deleted, added []string
	for key, value := range have {
		if v, ok := next.elements[key]; !ok || v != value {
			deleted = append(deleted, key)
		}
	}
	for key, value := range next.elements {
		if v, ok := have[key]; ok && v == value {
			continue
		}
		if next.isMap {
			key += " : " + value
		}
		added = append(added, key)
	}
	s.elements("delete", name, deleted)
	s.elements("add", name, added)
}

func (s *script) elements(verb, name string, elements []string) {
	if len(elements) > 0 {
		slices.Sort(elements)
		s.command(verb, "element", name+" { "+strings.Join(elements, ", ")+" }")
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// missingFrom returns the keys of old that next lacks, in order.
func missingFrom[V any](next, old map[string]*V) []string {
	var keys []string
	for key := range old {
		if next[key] == nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
