package loadbalancer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// pagingParameters are the query parameters that are not filters.
var pagingParameters = []string{"limit", "marker", "page_reverse", "sort", "sort_key", "sort_dir", "fields"}

// filterAliases maps the filters that have no attribute of their name to the one that they test.
var filterAliases = map[string]string{
	"tenant_id": "project_id", "loadbalancer_id": "loadbalancers", "load_balancer_id": "loadbalancers",
	"listener_id": "listeners", "pool_id": "pools", "enabled": "admin_state_up",
	"health_monitor_id": "healthmonitor_id", "rule_value": "value",
}

// list replies with the page that the query asks for, of items that are in order.
func (c *call) list(name string, items []object) (object, error) {
	if len(items) == 0 {
		return object{name: []object{}, name + "_links": []rest.Link{}}, nil
	}
	id := func(item object) string { return text(cmp.Or(item["id"], item["name"])) }
	return listPage(c, name, items[0], listing.Of(slices.Values(items), id, nil))
}

// listPage replies with a page of a list. The attributes of sample are its filters and sort keys.
// applied are further filters, which the caller has applied.
func listPage[R any](c *call, name string, sample object, list listing.Spec[R, object], applied ...string) (_ object, err error) {
	if list.Filter, err = c.filter(sample, applied); err != nil {
		return nil, err
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(sample)), func(key string) bool {
		_, isList := sample[key].([]object)
		return isList
	})
	p, err := rest.ParsePage(c.Request, false, keys...)
	if err != nil {
		return nil, err
	}
	if len(p.Sort) > 0 {
		list.Compare = listing.Order(p.Sort, compareItems, nil)
	}
	reverse, err := c.flag("page_reverse")
	if err != nil {
		return nil, err
	}
	page, err := list.Read(listing.Query{Limit: cmp.Or(p.Limit, rest.MaxPage), Marker: p.Marker, Reverse: reverse})
	if err != nil {
		return nil, err
	}
	// As in Octavia, a full page has a link onwards, and a page behind a marker has a link back.
	next, previous := page.Full, p.Marker != "" && len(page.Items) > 0
	if reverse {
		next, previous = previous, next
	}
	links := []rest.Link{}
	if next {
		links = append(links, rest.PageLink(c.Request, "next", page.Last))
	}
	if previous {
		links = append(links, rest.PageLink(c.Request, "previous", page.First))
	}
	return object{name: renderAll(page.Items, c.selectFields), name + "_links": links}, nil
}

func compareItems(key string, a, b object) int {
	if x, isNumber := a[key].(int); isNumber {
		y, _ := b[key].(int)
		return cmp.Compare(x, y)
	}
	return cmp.Compare(text(a[key]), text(b[key]))
}

// text returns a simple value as a query would have it.
func text(value any) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}

// filter returns the test for all filters of the query, on items with the attributes of sample.
func (c *call) filter(sample object, applied []string) (func(object) bool, error) {
	q, attributes := c.URL.Query(), map[string]string{}
	for key := range q {
		if slices.Contains(pagingParameters, key) || slices.Contains(listing.TagParameters, key) || slices.Contains(applied, key) {
			continue
		}
		attributes[key] = key
		if _, ok := sample[key]; !ok {
			attributes[key] = filterAliases[key]
		}
		if _, ok := sample[attributes[key]]; !ok {
			return nil, cluster.Errorf(cluster.Invalid, "One or more arguments are either duplicate or invalid: %.64s", key)
		}
	}
	tags := listing.Tags(q)
	return func(item object) bool {
		for key, attribute := range attributes {
			if !slices.ContainsFunc(q[key], func(w string) bool { return matches(attribute, item[attribute], w) }) {
				return false
			}
		}
		have, _ := item["tags"].([]string)
		return tags.Matches(have)
	}, nil
}

// addressAttributes are compared as addresses, whatever their spelling.
var addressAttributes = []string{"vip_address", "address", "monitor_address"}

// matches compares an attribute with a filter's value, which it reads as a body's value is read.
func matches(attribute string, value any, wanted string) bool {
	if slices.Contains(addressAttributes, attribute) {
		have, badHave := usertext.Addr(text(value))
		if want, badWant := usertext.Addr(wanted); badHave == nil && badWant == nil {
			return have.Unmap() == want.Unmap()
		}
	}
	switch value := value.(type) {
	case bool:
		b, err := usertext.Bool(wanted)
		return err == nil && b == value
	case int:
		n, err := usertext.Int(wanted)
		return err == nil && n == int64(value)
	case []string:
		return slices.Contains(value, wanted)
	case []object:
		return slices.ContainsFunc(value, func(o object) bool { return text(o["id"]) == wanted })
	}
	return text(value) == wanted
}

func splitCommas(values []string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' })
}

// selectFields leaves only the attributes that the query names, if it names any.
func (c *call) selectFields(item object) object {
	if fields := splitCommas(c.URL.Query()["fields"]); len(fields) > 0 {
		maps.DeleteFunc(item, func(key string, _ any) bool { return !slices.Contains(fields, key) })
	}
	return item
}
