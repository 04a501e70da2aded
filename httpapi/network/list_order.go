package network

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// numericKeys are the attributes that sort as numbers.
var numericKeys = []string{"mtu", "revision_number", "port_range_min", "port_range_max"}

// order sorts items by the keys of the query, and then by ID.
func order(q url.Values, items []item) error {
	keys, dirs := withoutEmpty(q["sort_key"]), withoutEmpty(q["sort_dir"])
	for _, dir := range dirs {
		if dir != "asc" && dir != "desc" {
			return cluster.Errorf(cluster.Invalid, "Invalid input for sort_dir. Reason: '%s' is neither asc nor desc.", clip(dir))
		}
	}
	for _, key := range keys {
		for i := range items {
			if _, known := items[i].lookup(key); !known {
				return cluster.Errorf(cluster.Invalid, "Invalid input for sort_key. Reason: '%s' is not an attribute to sort by.", clip(key))
			}
		}
	}
	slices.SortStableFunc(items, func(a, b item) int {
		for i, key := range keys {
			x, y := strings.Join(a.values[key], ","), strings.Join(b.values[key], ",")
			c := cmp.Compare(x, y)
			if slices.Contains(numericKeys, key) {
				c = cmp.Or(cmp.Compare(len(x), len(y)), c)
			}
			if i < len(dirs) && dirs[i] == "desc" {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return cmp.Compare(a.id, b.id)
	})
	return nil
}

func withoutEmpty(values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return v == "" })
}

// page sorts the items and cuts out the page after the marker, or with page_reverse the one before it.
func page(r *http.Request, items []item) ([]item, []rest.Link, error) {
	q := r.URL.Query()
	if err := order(q, items); err != nil {
		return nil, nil, err
	}
	p := rest.Page{Limit: len(items), Marker: q.Get("marker")}
	limited := false
	if text := q.Get("limit"); text != "" {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, nil, cluster.Errorf(cluster.Invalid, "Bad limit: limit must be an integer 0 or greater and not '%s'", text)
		}
		if limited = n > 0; limited {
			p.Limit = int(n)
		}
	}
	reverse, _ := truth(q.Get("page_reverse"))
	if reverse {
		slices.Reverse(items)
	}
	items, _, err := rest.Cut(items, p, func(i item) string { return i.id })
	if reverse {
		slices.Reverse(items)
	}
	if err != nil || !limited {
		return items, nil, err
	}
	first, last := "", ""
	if len(items) > 0 {
		first, last = items[0].id, items[len(items)-1].id
	}
	// As in Neutron, only a short page ends a list, and only in the direction of reading.
	full := len(items) == p.Limit
	var links []rest.Link
	if full || reverse {
		links = append(links, rest.PageLink(r, "next", last))
	}
	if full || !reverse {
		links = append(links, rest.PageLink(r, "previous", first))
	}
	return items, links, nil
}
