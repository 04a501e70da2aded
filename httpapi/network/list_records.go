package network

import (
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
}

// inIDOrder reports whether the query asks for records by ascending ID, as the tables have them.
func inIDOrder(q url.Values) bool {
	keys, dirs := withoutEmpty(q["sort_key"]), withoutEmpty(q["sort_dir"])
	reverse, _ := truth(q.Get("page_reverse"))
	return !reverse && (len(keys) == 0 || slices.Equal(keys, []string{"id"}) && !slices.Contains(dirs, "desc"))
}

// listRecords replies like list. In the order of the IDs it renders only the records that it reads
// until the page is full. Any other order needs all of them.
func listRecords[T any](r *http.Request, name string, table records[T]) (any, error) {
	q := r.URL.Query()
	since, err := changedSince(q.Get("changed_since"))
	if err != nil {
		return nil, err
	}
	marker, ids, inOrder := q.Get("marker"), q["id"], inIDOrder(q)
	limit, _ := strconv.Atoi(q.Get("limit")) // list refuses a bad one
	var items []item
	found := 0
	for record := range table.all {
		id := table.id(record)
		if inOrder && id < marker || id != marker && ids != nil && !slices.Contains(ids, id) || !table.sees(record) {
			continue
		}
		i := table.item(record)
		if id == marker {
			items = append(items, i)
		} else if i.passes(q, since) {
			items = append(items, i)
			if found++; inOrder && limit > 0 && found > limit { // The last one shows that there is a next page.
				break
			}
		}
	}
	return list(r, name, items)
}
