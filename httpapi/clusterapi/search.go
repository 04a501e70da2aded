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

func (c *call) maySee(o *searchable) bool {
	return o.shared && c.only == nil || c.sees(o.project) || o.server && c.only[cluster.InstanceID(o.id)]
}

func (c *call) found(objectType string, o *searchable, address string) Found {
	return Found{Type: objectType, ID: o.id, Name: o.name, Project: c.projectRef(o.project), Address: address}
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

// searchResults is an alias, so that the OpenAPI description does not give it a name.
type searchResults = struct {
	Results []Found `json:"results"`
	Total   int     `json:"total"`
}

var Search = route("GET /search?q&limit", forGrantees, classRead, (*call).search,
	spec{summary: "Find objects by name, address or ID", doc: "search.md#search"})

// search looks at every object that the caller may see, and keeps the best.
func (c *call) search() (searchResults, error) {
	limit, err := c.number("limit", defaultResults, maxResults)
	if err != nil {
		return searchResults{}, err
	}
	text := newSearchText(c.r.URL.Query().Get("q"))
	if text == "" {
		return searchResults{}, cluster.Errorf(cluster.Invalid, "The parameter q must be a name, an address or an ID.")
	}
	var best []hit
	total := 0
	for position, t := range c.searchTypes() {
		for o := range t.all {
			if !c.maySee(&o) {
				continue
			}
			if rank, address := text.rank(c.view, &o); rank != noMatch {
				total++
				h := hit{rank, position, c.found(t.name, &o, address)}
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
	return searchResults{results, total}, nil
}

var ListNames = route("GET /names?ids", forGrantees, classRead, (*call).listNames,
	spec{reply: "results", summary: "Look up the names of objects", doc: "search.md#names"})

// listNames omits the IDs of objects that do not exist and of those that the caller may not see alike.
func (c *call) listNames() ([]Found, error) {
	ids := strings.Split(c.r.URL.Query().Get("ids"), ",")
	if len(ids) > maxResults {
		return nil, cluster.Errorf(cluster.Invalid, "The parameter ids may have at most %d IDs.", maxResults)
	}
	results, types := []Found{}, c.searchTypes()
	for _, id := range ids {
		for _, t := range types {
			if o, ok := t.get(string(newSearchText(id))); ok && c.maySee(&o) {
				results = append(results, c.found(t.name, &o, ""))
			}
		}
	}
	return results, nil
}
