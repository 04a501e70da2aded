package loadbalancer

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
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

// replyPage replies with a page of the entries. In the default order it renders only that page.
func (k *kind) replyPage(c *call, entries []entry) (object, error) {
	slices.SortStableFunc(entries, func(a, b entry) int { // created_at has whole seconds
		return cmp.Compare(a.attributes.Created.Std().Unix(), b.attributes.Created.Std().Unix())
	})
	return listPage(c, cmp.Or(k.plural, k.name+"s"), k.render(tree{&cluster.LoadBalancer{}, c.view}, ""), listing.Spec[entry, object]{
		Records: slices.Values(entries),
		ID:      func(e entry) string { return e.id },
		Item:    func(e entry) (object, bool) { return k.render(e.tree, e.id), true },
	}, k.parentFilter())
}
