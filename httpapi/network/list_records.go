package network

import (
	"cmp"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// records describes a table for listRecords.
type records[T any] struct {
	all  iter.Seq[T] // by ID
	id   func(T) string
	sees func(T) bool
	item func(T) item

	// quick has filters that can be tested without rendering a record. Each function returns the
	// value that the item has for its filter.
	quick map[string]func(T) string

	idFilter string // the filter that selects by ID, if it is not "id"
}

// quickTest returns a test that rules out the records that fail one of the quick filters.
func (table records[T]) quickTest(q url.Values) func(T) bool {
	var tests []func(T) bool
	add := func(key string, value func(T) string) {
		if wanted, ok := q[key]; ok {
			tests = append(tests, func(record T) bool {
				have := [1]string{value(record)}
				return slices.ContainsFunc(wanted, func(w string) bool { return matches(have[:], w) })
			})
		}
	}
	add(cmp.Or(table.idFilter, "id"), table.id)
	for key, value := range table.quick {
		add(key, value)
	}
	return func(record T) bool {
		return !slices.ContainsFunc(tests, func(test func(T) bool) bool { return !test(record) })
	}
}

// inIDOrder reports whether the query asks for records by ascending ID, as the tables have them.
func inIDOrder(q url.Values) bool {
	keys, dirs := withoutEmpty(q["sort_key"]), withoutEmpty(q["sort_dir"])
	reverse, _ := truth(q.Get("page_reverse"))
	return !reverse && (len(keys) == 0 || slices.Equal(keys, []string{"id"}) && !slices.Contains(dirs, "desc"))
}

// hasFilters reports whether a query may rule out records.
func hasFilters(q url.Values) bool {
	for key := range q {
		if key != "limit" && key != "marker" && key != "fields" {
			return true
		}
	}
	return false
}

// listRecords replies like list. In the order of the IDs it renders only the records that it reads
// until the page is full. Any other order needs all of them.
func listRecords[T any](r *http.Request, name string, table records[T]) (any, error) {
	q := listQuery(r)
	since, err := changedSince(q.Get("changed_since"))
	if err != nil {
		return nil, err
	}
	marker, mayMatch, inOrder := q.Get("marker"), table.quickTest(q), inIDOrder(q)
	limit, _ := strconv.Atoi(q.Get("limit")) // replyPage refuses a bad one
	filtered := hasFilters(q)
	var items []item
	found := 0
	for record := range table.all {
		id := table.id(record)
		if inOrder && id < marker || id != marker && !mayMatch(record) || !table.sees(record) {
			continue
		}
		i := table.item(record)
		if id == marker {
			items = append(items, i)
		} else if !filtered || i.passes(q, since) {
			items = append(items, i)
			if found++; inOrder && limit > 0 && found == limit {
				break
			}
		}
	}
	return replyPage(r, name, items)
}

// mergeByID yields the records of a table together with a few others. Both must be sorted by ID.
func mergeByID[T any](table iter.Seq[T], few []T, id func(T) string) iter.Seq[T] {
	return func(yield func(T) bool) {
		left := few
		for record := range table {
			for ; len(left) > 0 && id(left[0]) < id(record); left = left[1:] {
				if !yield(left[0]) {
					return
				}
			}
			if !yield(record) {
				return
			}
		}
		slices.Values(left)(yield)
	}
}

// uniqueByID sorts records by ID and removes duplicates.
func uniqueByID[T any](all []T, id func(T) string) []T {
	slices.SortFunc(all, func(a, b T) int { return cmp.Compare(id(a), id(b)) })
	return slices.CompactFunc(all, func(a, b T) bool { return id(a) == id(b) })
}

// firstID returns the ID from which listRecords needs the records of a table.
func firstID(q url.Values) string {
	if inIDOrder(q) {
		return q.Get("marker")
	}
	return ""
}
