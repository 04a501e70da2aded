package compute

import (
	"iter"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// maxCandidates is how many servers an index may propose for a page. If it has more, matches are so
// common that reading the servers in the order of the page finds enough of them sooner.
const maxCandidates = 500

// pageOf finds the servers of a page. A filter by status, name, ID or host takes its candidates from
// an index. Otherwise the orders by age and by name read only as many servers as the page needs.
// Any other order sorts all that match.
func (c *call) pageOf(q *serverQuery) ([]*cluster.Instance, error) {
	var after *cluster.Instance
	if q.page.Marker != "" {
		var err error
		if after, err = c.marker(q.page.Marker); err != nil {
			return nil, err
		}
	}
	if q.page.Limit == 0 {
		return nil, nil
	}
	withDeleted := q.deleted || q.both
	live, few := c.candidates(q)
	if inOrder, ok := c.inPageOrder(q, after); ok && !few && !withDeleted {
		return readServers(inOrder, q, nil)
	}
	if !few {
		live = c.View.InstancesOf(q.project, nil)
	}
	sources := []iter.Seq[*cluster.Instance]{live}
	if withDeleted {
		sources = append(sources, c.View.Deleted())
	}
	compare := c.serverOrder(q.page.Sort)
	if listing.NewestFirst(q.page.Sort) && !withDeleted {
		compare = c.serverOrder(nil) // It orders servers of the same age as the index does.
	}
	return readServers(func(yield func(*cluster.Instance) bool) {
		for _, source := range sources {
			for in := range source {
				if (q.project == "" || in.Project == q.project) && (after == nil || compare(after, in) < 0) && !yield(in) {
					return
				}
			}
		}
	}, q, compare)
}

// inPageOrder yields the servers behind after, if an index has them in the order of the query.
func (c *call) inPageOrder(q *serverQuery, after *cluster.Instance) (iter.Seq[*cluster.Instance], bool) {
	switch by := q.page.Sort; {
	case listing.NewestFirst(by):
		return c.View.InstancesOf(q.project, after), true
	case len(by) == 1 && by[0].Key == "display_name":
		return c.View.InstancesByName(q.project, by[0].Descending, after), true
	}
	return nil, false
}

// candidates yields a few servers, of any project, that include all matches. It reports false if
// no index narrows the query that far.
func (c *call) candidates(q *serverQuery) (iter.Seq[*cluster.Instance], bool) {
	if q.project != "" && c.View.Usage(q.project).Instances <= maxCandidates {
		return nil, false
	}
	for _, index := range q.indexes {
		var ids []cluster.InstanceID
		for id := range index {
			if ids = append(ids, id); len(ids) > maxCandidates {
				break
			}
		}
		if len(ids) > maxCandidates {
			continue
		}
		slices.Sort(ids)
		return func(yield func(*cluster.Instance) bool) {
			for _, id := range slices.Compact(ids) {
				if in, ok := c.View.Instance(id); ok && !yield(in) {
					return
				}
			}
		}, true
	}
	return nil, false
}

// indexByStatus adds an index for the statuses, unless they include that of a running server.
func (c *call) indexByStatus(q *serverQuery, statuses []string) {
	if slices.Contains(statuses, "ACTIVE") || slices.Contains(statuses, "UNKNOWN") {
		return
	}
	q.indexes = append(q.indexes, func(yield func(cluster.InstanceID) bool) {
		sources := []iter.Seq[cluster.InstanceID]{c.View.InstancesInTransition()}
		for state, status := range osapi.VMStatuses {
			if slices.Contains(statuses, status) {
				sources = append(sources, c.View.InactiveInstances(state))
			}
		}
		for _, source := range sources {
			for id := range source {
				if !yield(id) {
					return
				}
			}
		}
	})
}

// indexByName adds an index for a name filter. Without an anchored prefix it tests every name.
func (c *call) indexByName(q *serverQuery, re *regexp.Regexp) {
	q.indexes = append(q.indexes, func(yield func(cluster.InstanceID) bool) {
		for name, id := range c.View.InstanceNames(q.project, anchoredPrefix(re)) {
			if re.MatchString(name) && !yield(id) {
				return
			}
		}
	})
}

// anchoredPrefix returns the text that every matching name begins with, as far as that is obvious.
func anchoredPrefix(re *regexp.Regexp) string {
	tree, err := syntax.Parse(re.String(), syntax.Perl)
	if err != nil || tree.Op != syntax.OpConcat || tree.Sub[0].Op != syntax.OpBeginText {
		return ""
	}
	if first := tree.Sub[1]; first.Op == syntax.OpLiteral && first.Flags&syntax.FoldCase == 0 {
		return string(first.Rune)
	}
	return ""
}

// indexByField adds an index for a filter by exact value, if the field has one.
func (c *call) indexByField(q *serverQuery, field string, values []string) {
	if field != "uuid" && field != "host" && field != "node" || slices.Contains(values, "") {
		return
	}
	q.indexes = append(q.indexes, func(yield func(cluster.InstanceID) bool) {
		for _, value := range values {
			if field == "uuid" && !yield(cluster.InstanceID(value)) {
				return
			}
			if n, ok := c.View.NodeNamed(value); ok && field != "uuid" {
				for in := range c.View.InstancesOn(n.ID) {
					if !yield(in.ID) {
						return
					}
				}
			}
		}
	})
}

// readServers returns the first page of servers that all come after the marker. The marker itself
// may be a deleted server, which is in no index.
func readServers(from iter.Seq[*cluster.Instance], q *serverQuery, compare func(a, b *cluster.Instance) int) ([]*cluster.Instance, error) {
	list := listing.Of(from, instanceID, q.matches)
	list.Compare = compare
	page, err := list.Read(listing.Query{Limit: q.page.Limit})
	return page.Items, err
}

func instanceID(in *cluster.Instance) string { return string(in.ID) }

// marker finds the server behind which a page begins; it may be gone by now.
func (c *call) marker(id string) (*cluster.Instance, error) {
	in, ok := c.View.Instance(cluster.InstanceID(id))
	if !ok {
		in, ok = c.View.DeletedInstance(cluster.InstanceID(id))
	}
	if ok && c.Caller.SeesServer(in) {
		return in, nil
	}
	return nil, bad("marker [%s] not found", id)
}
