package loadbalancer

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// entry is a resource of a list that is not rendered yet.
type entry struct {
	tree       tree
	id         string
	attributes *cluster.BalancerAttributes
}

func entriesOf[T any](t tree, parts []T, partOf func(*T) *cluster.BalancerPart) []entry {
	entries := make([]entry, len(parts))
	for i := range parts {
		p := partOf(&parts[i])
		entries[i] = entry{t, p.ID, &p.BalancerAttributes}
	}
	return entries
}

// mayMatch applies the filters that need no rendering.
func (e entry) mayMatch(q url.Values) bool {
	passes := func(key, value string) bool { return !q.Has(key) || slices.Contains(q[key], value) }
	project := string(e.tree.Project)
	return passes("id", e.id) && passes("name", e.attributes.Name) && passes("project_id", project) && passes("tenant_id", project)
}

// renderPage renders the entries that call.list needs. In the default order these are the marker
// and the page.
func (k *kind) renderPage(c *call, entries []entry) ([]object, error) {
	render := func(e entry) object { return k.render(e.tree, e.id) }
	page, err := rest.ParsePage(c.Request, false) // This fails for any sort key.
	if err != nil || c.URL.Query().Has("page_reverse") {
		return renderAll(entries, render), nil
	}
	slices.SortStableFunc(entries, func(a, b entry) int { // created_at has whole seconds
		return cmp.Compare(a.attributes.Created.Std().Unix(), b.attributes.Created.Std().Unix())
	})
	start, wanted := 0, cmp.Or(page.Limit, rest.MaxPage)
	if page.Marker != "" {
		// If the marker is not in the list, call.list refuses it, unless the list is empty.
		start = max(0, slices.IndexFunc(entries, func(e entry) bool { return e.id == page.Marker }))
		wanted++
	}
	var items []object
	for batch := range slices.Chunk(entries[start:], wanted) {
		passed, err := c.filter(renderAll(batch, render))
		if err != nil {
			return nil, err
		}
		if items = append(items, passed...); len(items) >= wanted {
			break
		}
	}
	if len(items) == 0 { // Earlier entries decide between an empty list and an unknown marker.
		return renderAll(entries[:start], render), nil
	}
	return items, nil
}
