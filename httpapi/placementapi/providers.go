package placementapi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func onProvider(serve func(*call, *provider) (object, error)) func(*call) (object, error) {
	return func(c *call) (object, error) {
		id := chi.URLParam(c.Request, "uuid")
		n, ok := c.view.Node(cluster.NodeID(rest.FilterID(id)))
		if !ok || n.Witness {
			return nil, cluster.Errorf(cluster.NotFound, "No resource provider with uuid %.64s found", id)
		}
		return serve(c, newProvider(c.view, n))
	}
}

func (c *call) render(p *provider) object {
	self := path + "/resource_providers/" + string(p.ID)
	links := []object{{"rel": "self", "href": self}}
	for _, l := range []struct {
		rel   string
		since int
	}{{"inventories", 0}, {"usages", 0}, {"aggregates", 1}, {"traits", 6}, {"allocations", 11}} {
		if c.minor >= l.since {
			links = append(links, object{"rel": l.rel, "href": self + "/" + l.rel})
		}
	}
	out := object{"uuid": p.ID, "name": p.Name, "generation": p.generation(), "links": links}
	if c.minor >= 14 {
		out["parent_provider_uuid"], out["root_provider_uuid"] = nil, p.ID
	}
	return out
}

func listProviders(c *call) (object, error) {
	q := c.URL.Query()
	wanted, err := c.parseResources(q.Get("resources"))
	if err != nil {
		return nil, err
	}
	all := []object{}
	for n := range c.view.Hypervisors() {
		is := func(parameter, value string) bool {
			return !q.Has(parameter) || rest.FilterID(q.Get(parameter)) == value
		}
		if q.Has("name") && q.Get("name") != n.Name || !is("uuid", string(n.ID)) || !is("in_tree", string(n.ID)) {
			continue
		}
		p := newProvider(c.view, n)
		if satisfies(p.aggregates(c.view), q["member_of"]) && satisfies(p.traits(), q["required"]) && c.hasFree(p, wanted) {
			all = append(all, c.render(p))
		}
	}
	return object{"resource_providers": all}, nil
}

// satisfies checks the values of member_of or required. Each is a list of which all must hold, or after
// "in:" any. A leading ! negates.
func satisfies(have, conditions []string) bool {
	for _, condition := range conditions {
		rest, negated := strings.CutPrefix(condition, "!")
		if list, isAny := strings.CutPrefix(rest, "in:"); isAny {
			if slices.ContainsFunc(strings.Split(list, ","), func(x string) bool { return slices.Contains(have, strings.TrimSpace(x)) }) == negated {
				return false
			}
			continue
		}
		for item := range strings.SplitSeq(condition, ",") {
			if name, forbidden := strings.CutPrefix(strings.TrimSpace(item), "!"); slices.Contains(have, name) == forbidden {
				return false
			}
		}
	}
	return true
}

// parseResources reads a list such as "VCPU:2,MEMORY_MB:1024".
func (c *call) parseResources(text string) (amounts, error) {
	wanted := amounts{}
	if text == "" {
		return wanted, nil
	}
	known := classes(c.view)
	for item := range strings.SplitSeq(text, ",") {
		class, amount, _ := strings.Cut(item, ":")
		n, err := strconv.ParseInt(amount, 10, 32)
		if err != nil || n < 1 {
			return nil, bad("Badly formed resources parameter. Expected a list such as VCPU:2,MEMORY_MB:1024. Got: %.64q.", item)
		}
		if !slices.Contains(known, class) {
			return nil, bad("Invalid resource class in resources parameter: No such resource class %.64s.", class)
		}
		wanted[class] = n
	}
	return wanted, nil
}

func (c *call) hasFree(p *provider, wanted amounts) bool {
	if len(wanted) == 0 {
		return true
	}
	all, used := p.inventories(c.view), p.usages()
	for class, n := range wanted {
		if i := all[class]; n > i.MaxUnit || float64(used[class]+n) > float64(i.Total-i.Reserved)*i.Ratio {
			return false
		}
	}
	return true
}

// about returns a reply with one part of a provider.
func (p *provider) about(key string, value any) (object, error) {
	return object{key: value, "resource_provider_generation": p.generation()}, nil
}

func showInventories(c *call, p *provider) (object, error) {
	return p.about("inventories", p.inventories(c.view))
}

func showInventory(c *call, p *provider) (object, error) {
	class := chi.URLParam(c.Request, "class")
	i, ok := p.inventories(c.view)[class]
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "No inventory of class %.64s for %s", class, p.ID)
	}
	return object{
		"total": i.Total, "reserved": i.Reserved, "min_unit": i.MinUnit, "max_unit": i.MaxUnit, "step_size": i.StepSize,
		"allocation_ratio": i.Ratio, "resource_provider_generation": p.generation(),
	}, nil
}

func showProviderUsages(c *call, p *provider) (object, error) {
	used := p.usages()
	for class := range p.inventories(c.view) {
		used[class] += 0 // An unused class is listed, too.
	}
	return p.about("usages", used)
}

func showProviderAllocations(c *call, p *provider) (object, error) {
	all := object{}
	for _, x := range p.consumers {
		one := object{"resources": x.resources}
		if all[x.id] = one; c.minor >= 28 {
			one["consumer_generation"] = x.instance.Generation
		}
	}
	return p.about("allocations", all)
}

func showAggregates(c *call, p *provider) (object, error) {
	if c.minor < 19 {
		return object{"aggregates": p.aggregates(c.view)}, nil
	}
	return p.about("aggregates", p.aggregates(c.view))
}

func showProviderTraits(_ *call, p *provider) (object, error) { return p.about("traits", p.traits()) }
