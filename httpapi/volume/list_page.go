package volume

import (
	"iter"
	"slices"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// newestFirst reports whether the query asks for a plain page in the order of the state's indexes.
func (c *call) newestFirst() bool {
	q := c.R.URL.Query()
	p, err := rest.ParsePage(c.R, true, sortKeys...)
	byAge := len(p.Sort) == 0 || slices.Equal(p.Sort, []rest.Sort{{Key: "created_at", Descending: true}})
	return err == nil && byAge && !q.Has("offset") && !q.Has("with_count")
}

// itemsForPage returns the items that call.list needs of records that come newest first. For a
// plain page in that order it stops when the page is full.
func itemsForPage[T any](c *call, records iter.Seq[T], itemOf func(T) item) []item {
	var items []item
	q, plain := c.listQuery(), c.newestFirst()
	p, _ := rest.ParsePage(c.R, true, sortKeys...)
	tests, _ := timeTests(q) // call.list refuses a bad query
	behindMarker, found := p.Marker == "", 0
	for record := range records {
		i := itemOf(record)
		switch {
		case !plain:
			items = append(items, i)
		case i.id == p.Marker:
			items, behindMarker = append(items, i), true
		case behindMarker && i.matches(q) && !slices.ContainsFunc(tests, func(test func(*item) bool) bool { return !test(&i) }):
			items = append(items, i)
			if found++; found > p.Limit { // The last one shows that there is a next page.
				return items
			}
		}
	}
	return items
}
