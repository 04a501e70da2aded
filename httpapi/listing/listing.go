// Package listing cuts pages out of lists, for all services. It finds the marker, applies filters,
// sorts, and implements the tag filters. A service parses its own query, and keeps its error texts
// and the shape of its links.
//
// A list whose records come in the order of the page costs as much as that page: Read stops when
// the page is full, and makes no item of a record before the marker. Any other order reads all.
//
// The package has no state, so it is safe for concurrent use.
package listing

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// NoLimit is the limit of a query for the whole list.
const NoLimit = math.MaxInt

// Query selects a part of a list.
type Query struct {
	Limit   int    // the most items that the page may have
	Marker  string // the ID of the item that the page follows, or ""
	Offset  int    // the number of items to skip after the marker
	Reverse bool   // the page ends before the marker, or at the end of the list

	LookAhead bool // set Page.More, which reads on to the next match
	Count     bool // set Page.Total, which reads all records
}

// QueryOf returns the query for a page's limit and marker.
func QueryOf(p rest.Page) Query { return Query{Limit: p.Limit, Marker: p.Marker} }

// Spec describes a list of records of type R, which filters and replies see as items of type T.
type Spec[R, T any] struct {
	// Records yields the candidates, which must include the marker. If Compare is nil and the query
	// has neither Reverse nor Count, it may begin at the marker.
	Records iter.Seq[R]
	ID      func(R) string

	// Item converts a record. It reports false for one that is not part of the caller's list, and
	// such a record is not a valid marker.
	Item func(R) (T, bool)

	// Filter, if set, reports whether an item matches the query. The marker need not match, because
	// it may have changed since the previous page.
	Filter func(T) bool

	// Compare orders the items, and equal ones keep the order of Records. It is nil if Records is
	// in the wanted order.
	Compare func(a, b T) int

	// NoMarker, if set, replaces the usual error for a marker that is not in the list.
	NoMarker func(marker string) error
}

// Of returns the Spec of a list whose records are their own items. If sees is not nil, the list
// has only the records that it accepts.
func Of[T any](records iter.Seq[T], id func(T) string, sees func(T) bool) Spec[T, T] {
	return Spec[T, T]{Records: records, ID: id, Item: func(x T) (T, bool) { return x, sees == nil || sees(x) }}
}

// Page is the part of a list that a query selects.
type Page[T any] struct {
	Items       []T    // never nil
	First, Last string // the IDs of the first and the last item
	Full        bool   // the page is not empty, and has as many items as the limit allows
	More        bool   // with Query.LookAhead: more items follow in the direction of reading
	Total       int    // with Query.Count: the number of matches in the whole list
}

// Next returns the marker of the next page if this one is full, and otherwise "". That is the rule
// of most OpenStack services, so the last page may be empty.
func (p Page[T]) Next() string {
	if p.Full {
		return p.Last
	}
	return ""
}

// Read returns a page of the list. It fails only if the marker is not in the list.
func (s Spec[R, T]) Read(q Query) (Page[T], error) {
	if s.Compare != nil || q.Reverse || q.Count {
		return s.readAll(q)
	}
	page := Page[T]{Items: []T{}}
	var first, last R
	started, skip := q.Marker == "", q.Offset
	for record := range s.Records {
		if !started {
			if s.ID(record) == q.Marker {
				_, started = s.Item(record)
			}
			continue
		}
		if q.Limit == 0 && !q.LookAhead {
			break
		}
		item, ok := s.Item(record)
		if !ok || s.Filter != nil && !s.Filter(item) {
			continue
		}
		if skip > 0 {
			skip--
			continue
		}
		if page.More = len(page.Items) == q.Limit; page.More {
			break
		}
		if len(page.Items) == 0 {
			first = record
		}
		page.Items, last = append(page.Items, item), record
		if len(page.Items) == q.Limit && !q.LookAhead {
			break
		}
	}
	if !started {
		return page, s.noMarker(q.Marker)
	}
	if len(page.Items) > 0 {
		page.First, page.Last, page.Full = s.ID(first), s.ID(last), len(page.Items) == q.Limit
	}
	return page, nil
}

// entry is an item with its record and its position in Spec.Records.
type entry[R, T any] struct {
	record   R
	item     T
	position int
}

// readAll is Read for a query that needs all records. It puts the matches in order, and reads the
// page from those.
func (s Spec[R, T]) readAll(q Query) (Page[T], error) {
	var all []entry[R, T]
	total := 0
	for record := range s.Records {
		item, ok := s.Item(record)
		if ok && (s.Filter == nil || s.Filter(item)) {
			total++
		} else if !ok || q.Marker == "" || s.ID(record) != q.Marker {
			continue
		}
		all = append(all, entry[R, T]{record, item, len(all)})
	}
	if s.Compare != nil {
		slices.SortFunc(all, func(a, b entry[R, T]) int {
			return cmp.Or(s.Compare(a.item, b.item), a.position-b.position)
		})
	}
	reverse := q.Reverse
	if reverse {
		slices.Reverse(all)
	}
	var item T // that of the record which was yielded last
	q.Reverse, q.Count, s.Compare, s.Filter = false, false, nil, nil
	s.Item = func(R) (T, bool) { return item, true }
	s.Records = func(yield func(R) bool) {
		for _, e := range all {
			if item = e.item; !yield(e.record) {
				return
			}
		}
	}
	page, err := s.Read(q)
	if page.Total = total; reverse {
		slices.Reverse(page.Items)
		page.First, page.Last = page.Last, page.First
	}
	return page, err
}

func (s Spec[R, T]) noMarker(marker string) error {
	if s.NoMarker != nil {
		return s.NoMarker(marker)
	}
	return cluster.Errorf(cluster.Invalid, "marker [%s] not found", marker)
}

// Order returns a comparison by each of the keys in turn. by compares two items by one key, in
// ascending order. tie, if not nil, orders the items that are equal by all keys.
func Order[T any](keys []rest.Sort, by func(key string, a, b T) int, tie func(a, b T) int) func(a, b T) int {
	return func(a, b T) int {
		for _, s := range keys {
			if n := by(s.Key, a, b); n != 0 && s.Descending {
				return -n
			} else if n != 0 {
				return n
			}
		}
		if tie == nil {
			return 0
		}
		return tie(a, b)
	}
}

// NewestFirst reports whether the keys are empty or ask only for descending age. That is the order
// of the indexes of servers, volumes and images.
func NewestFirst(keys []rest.Sort) bool {
	return len(keys) == 0 || len(keys) == 1 && keys[0] == rest.Sort{Key: "created_at", Descending: true}
}
