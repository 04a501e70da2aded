package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// The degrees of the trees. The first change after a view was published copies every tree node on
// its path, so small nodes keep that cheap. Both values give nodes of at most 512 bytes.
const (
	tableDegree = 8
	indexDegree = 16
)

// ordered declares an index that holds pointers in the order of less. It needs no key for each
// entry, which suits the tables that have a record for each server. The put functions of stored
// tables maintain it, as they do a derived table.
func ordered[T any](name string, get func(*tables) *btree.BTreeG[*T], less func(a, b *T) bool) tableDef {
	return tableDef{
		create: func(t *tables) {
			*get(t) = *btree.NewBTreeGOptions(less, btree.Options{Degree: indexDegree, NoLocks: true})
		},
		freeze: indexField[T](get).freeze,
		verify: func(c *verifier, kept, rebuilt *tables) {
			have, want := get(kept).Items(), get(rebuilt).Items()
			if len(have) != len(want) {
				c.fail("%s: has %d entries, but the records imply %d", name, len(have), len(want))
				return
			}
			for i := range have {
				if have[i] != want[i] && !sameEntry(have[i], want[i]) {
					c.fail("%s: entry %d is not the one that the records imply", name, i)
					return
				}
			}
		},
	}
}

// sameEntry compares entries that are not records themselves, and so are not shared.
func sameEntry(a, b any) bool {
	x, ok := a.(*instanceEntry)
	return ok && *x == *b.(*instanceEntry)
}

// indexField selects one ordered index. See mapField.freeze.
type indexField[T any] func(*tables) *btree.BTreeG[*T]

func (get indexField[T]) freeze(t *tables) { get(t).Copy() }

// ascending yields the entries of an ordered index from first on, for as long as within holds.
func ascending[T any](index *btree.BTreeG[*T], first *T, within func(*T) bool) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		index.Ascend(first, func(x *T) bool { return within(x) && yield(x) })
	}
}
