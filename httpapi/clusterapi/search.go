package clusterapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

const (
	defaultResults = 20
	maxResults     = 100
)

// Found is an object that a search or a look-up of names found.
type Found struct {
	Type    string `json:"type"` // as in events
	ID      string `json:"id"`
	Name    string `json:"name"`
	Project Ref    `json:"project,omitzero"`  // the owner, if the caller may see that project
	Address string `json:"address,omitempty"` // the address that matched
}

func (r *scopedRead) maySee(o *searchable) bool {
	return o.shared && r.only == nil || r.sees(o.project) || o.server && r.only[cluster.InstanceID(o.id)]
}

func (r *scopedRead) found(objectType string, o *searchable, address string) Found {
	return Found{Type: objectType, ID: o.id, Name: o.name, Project: r.projectRef(o.project), Address: address}
}

// hit is a result with what orders it.
type hit struct {
	rank     rank
	position int // of its type
	found    Found
}

func compareHits(a, b hit) int {
	if n := cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.position, b.position)); n != 0 {
		return n
	}
	return cmp.Or(compareNatural(a.found.Address, b.found.Address), compareNatural(a.found.Name, b.found.Name))
}

// search looks at every object that the caller may see, and keeps the best.
func search(r *scopedRead) (any, error) {
	limit, err := r.number("limit", defaultResults, maxResults)
	if err != nil {
		return nil, err
	}
	text := newSearchText(r.URL.Query().Get("q"))
	if text == "" {
		return nil, cluster.Errorf(cluster.Invalid, "The parameter q must be a name, an address or an ID.")
	}
	var best []hit
	total := 0
	for position, t := range r.searchTypes() {
		for o := range t.all {
			if !r.maySee(&o) {
				continue
			}
			if rank, address := text.rank(r.view, &o); rank != noMatch {
				total++
				h := hit{rank, position, r.found(t.name, &o, address)}
				if i, _ := slices.BinarySearchFunc(best, h, compareHits); i < limit {
					best = slices.Insert(best[:min(len(best), limit-1)], i, h)
				}
			}
		}
	}
	results := []Found{}
	for _, h := range best {
		results = append(results, h.found)
	}
	return map[string]any{"results": results, "total": total}, nil
}

// listNames omits the IDs of objects that do not exist and of those that the caller may not see alike.
func listNames(r *scopedRead) (any, error) {
	ids := strings.Split(r.URL.Query().Get("ids"), ",")
	if len(ids) > maxResults {
		return nil, cluster.Errorf(cluster.Invalid, "The parameter ids may have at most %d IDs.", maxResults)
	}
	results, types := []Found{}, r.searchTypes()
	for _, id := range ids {
		for _, t := range types {
			if o, ok := t.get(string(newSearchText(id))); ok && r.maySee(&o) {
				results = append(results, r.found(t.name, &o, ""))
			}
		}
	}
	return map[string]any{"results": results}, nil
}
