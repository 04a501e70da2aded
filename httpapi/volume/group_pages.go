package volume

import (
	"iter"
	"slices"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// wholeListParameters make a page depend on all records.
var wholeListParameters = []string{"sort", "sort_key", "sort_dir", "offset", "with_count", "created_at", "updated_at"}

// pageStart returns the marker of a list, and whether the page follows it in the default order.
func (c *call) pageStart() (marker string, ordered bool) {
	q := c.listQuery()
	return q.Get("marker"), !slices.ContainsFunc(wholeListParameters, q.Has)
}

// listPage is list for records that come newest first, beginning at pageStart. In that order it
// reads only as many as the page needs.
func listPage[T any](c *call, name string, records iter.Seq[T], describe func(T) item) error {
	p, err := rest.ParsePage(c.R, true, sortKeys...)
	if err != nil {
		return err
	}
	q := c.listQuery()
	marker, ordered := c.pageStart()
	var items []item
	for record := range records {
		if i := describe(record); i.id == marker || i.matches(q) {
			items = append(items, i)
		}
		if ordered && len(items) > p.Limit+1 { // the marker, the page, and one to show that more follow
			break
		}
	}
	return c.list(name, items)
}
