package network

import (
	"cmp"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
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

	view *cluster.View // of a table that a drill has records in; see hiddenTrials
}

// noIDFilter is the idFilter of a table whose IDs may not be an attribute.
const noIDFilter = "-"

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
	if table.idFilter != noIDFilter {
		add(cmp.Or(table.idFilter, "id"), table.id)
	}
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

// listRecords replies with the page that the query asks for. In the order of the IDs it renders only
// the records that it reads until the page is full. As in Neutron, unknown filters are ignored.
func listRecords[T any](r *http.Request, name string, table records[T]) (any, error) {
	q := listQuery(r)
	since, err := changedSince(q.Get("changed_since"))
	if err != nil {
		return nil, err
	}
	query, keys, err := pageQuery(q)
	if err != nil {
		return nil, err
	}
	mayMatch, seen, rendered := table.quickTest(q), false, 0
	var badKey, refused error
	list := listing.Spec[T, *item]{Records: table.all, ID: table.id, Item: func(record T) (*item, bool) {
		if refused != nil || !mayMatch(record) && table.id(record) != query.Marker || !table.sees(record) {
			return nil, false
		}
		refused = rest.AdmitList(r, rendered) // A full page may read one more, so this one is not counted yet.
		rendered++
		i := table.item(record)
		if !seen { // The check may have to encode the item, so only the first one pays for it.
			seen, badKey = true, checkSortKeys(keys, i.has)
		}
		return &i, true
	}}
	if tags, hidden := listing.Tags(q), hiddenTrials(r, q, table.view); hasFilters(q) {
		list.Filter = func(i *item) bool { return tags.Matches(i.tags) && i.passes(q, since) && !hidden(i) }
	}
	if !inIDOrder(q) {
		list.Compare = listing.Order(keys, compareItems, nil)
	}
	page, err := list.Read(query)
	if !seen {
		badKey = checkSortKeys(keys, func(key string) bool { return hasAttribute(name, key) })
	}
	if err := cmp.Or(refused, badKey, err); err != nil {
		return nil, err
	}
	bodies := make([]any, len(page.Items))
	for n, i := range page.Items {
		if bodies[n], err = pick(i.body, q["fields"]); err != nil {
			return nil, err
		}
	}
	out := map[string]any{name: bodies}
	if query.Limit != listing.NoLimit {
		out[name+"_links"] = pageLinks(r, page, query.Reverse)
	}
	return out, nil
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
