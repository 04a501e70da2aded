package cluster

import (
	"errors"
	"fmt"

	"github.com/tidwall/btree"
)

// Verify checks the state's invariants: that indexes, allocations and usage match the records, and
// that records which refer to each other agree. The error names every violation. It is for tests
// and diagnosis, and costs as much as reading a snapshot.
//
// It does not check that allocations are within a node's limit, because a node whose capacity
// shrank keeps its instances.
func (v *View) Verify() error { return v.verify(false) }

// verify applies the rules of all domains. With saved, it applies only those that a saved state must
// satisfy to be restored.
func (v *View) verify(saved bool) error {
	again := newState()
	for i := range schema.sections {
		sec := &schema.sections[i]
		sec.each(tablesOf(v), func(record any) bool {
			sec.put(again, record)
			return true
		})
	}
	c := &verifier{v: v, saved: saved}
	for _, def := range schema.derived {
		def.verify(c, tablesOf(v), &again.t)
	}
	for _, d := range domainsOf(nil) {
		d.verify(c)
	}
	return errors.Join(c.broken...)
}

type verifier struct {
	v      *View
	broken []error
	copied map[string]InstanceID // whose replica has the copy of a volume at a place

	// saved says that the state is about to be restored from a backup. A new rule must not apply
	// then, because a state that an earlier release saved without the rule must stay restorable.
	saved bool
}

func (c *verifier) fail(format string, args ...any) {
	c.broken = append(c.broken, fmt.Errorf(format, args...))
}

func sameTable[K interface{ ~string }, V comparable](c *verifier, what string, kept, made *btree.Map[K, V]) {
	if kept.Len() != made.Len() {
		c.fail("%s: has %d entries, but the records imply %d", what, kept.Len(), made.Len())
	}
	at := kept.Iter() // both are sorted: as long as they agree, nothing has to be searched for
	there := at.First()
	made.Scan(func(k K, want V) bool {
		if there && at.Key() == k && at.Value() == want {
			there = at.Next()
			return true
		}
		if got, ok := kept.Get(k); !ok || got != want {
			c.fail("%s: %q is %v, but the records imply %v", what, k, got, want)
		}
		return true
	})
}

// projectExists checks the project of a record.
func (c *verifier) projectExists(what string, id ProjectID) {
	if _, ok := tablesOf(c.v).projects.Get(id); !ok {
		c.fail("%s belongs to project %s, which does not exist", what, id)
	}
}

// optionalNode checks that a node exists, unless the ID is empty.
func (c *verifier) optionalNode(what string, id NodeID) {
	if _, ok := tablesOf(c.v).nodes.Get(id); id != "" && !ok {
		c.fail("%s names node %s, which does not exist", what, id)
	}
}

// unique checks a unique index: two records under one name leave it with one entry less.
func (c *verifier) unique(what string, records, entries int) {
	if records != entries {
		c.fail("%s are not unique: %d records have %d", what, records, entries)
	}
}
