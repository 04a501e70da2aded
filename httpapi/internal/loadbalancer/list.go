package loadbalancer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// pagingParameters are the query parameters that are not filters.
var pagingParameters = []string{"limit", "marker", "page_reverse", "sort", "sort_key", "sort_dir", "fields"}

// filterAliases maps the filters that have no attribute of their name to the one that they test.
var filterAliases = map[string]string{
	"tenant_id": "project_id", "loadbalancer_id": "loadbalancers", "load_balancer_id": "loadbalancers",
	"listener_id": "listeners", "pool_id": "pools", "enabled": "admin_state_up",
}

// list replies with the page of items that the query asks for.
func (c *call) list(name string, items []object) (object, error) {
	items, err := c.filter(items)
	if err != nil {
		return nil, err
	}
	if len(items) == 0 {
		return object{name: []object{}, name + "_links": []rest.Link{}}, nil
	}
	var keys []string
	for _, key := range slices.Sorted(maps.Keys(items[0])) {
		if _, isList := items[0][key].([]object); !isList {
			keys = append(keys, key)
		}
	}
	page, err := rest.ParsePage(c.Request, false, keys...)
	if err != nil {
		return nil, err
	}
	page.Limit = cmp.Or(page.Limit, rest.MaxPage)
	sortItems(items, append(page.Sort, rest.Sort{Key: "created_at"}))
	reverse, err := c.flag("page_reverse")
	if err != nil {
		return nil, err
	}
	if reverse {
		slices.Reverse(items)
	}
	id := func(item object) string { return text(cmp.Or(item["id"], item["name"])) }
	items, _, err = rest.Cut(items, page, id)
	if err != nil {
		return nil, err
	}
	if reverse {
		slices.Reverse(items)
	}
	// As in Octavia, a full page has a link onwards, and a page behind a marker has a link back.
	next, previous := len(items) == page.Limit, page.Marker != "" && len(items) > 0
	if reverse {
		next, previous = previous, next
	}
	links := []rest.Link{}
	if next {
		links = append(links, rest.PageLink(c.Request, "next", id(items[len(items)-1])))
	}
	if previous {
		links = append(links, rest.PageLink(c.Request, "previous", id(items[0])))
	}
	return object{name: renderAll(items, c.selectFields), name + "_links": links}, nil
}

func sortItems(items []object, order []rest.Sort) {
	slices.SortStableFunc(items, func(a, b object) int {
		for _, by := range order {
			c := cmp.Compare(text(a[by.Key]), text(b[by.Key]))
			if x, isNumber := a[by.Key].(int); isNumber {
				y, _ := b[by.Key].(int)
				c = cmp.Compare(x, y)
			}
			if by.Descending {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return 0
	})
}

// text returns a simple value as a query would have it.
func text(value any) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}

// filter returns the items that pass all filters of the query.
func (c *call) filter(items []object) ([]object, error) {
	for key, wanted := range c.URL.Query() {
		if slices.Contains(pagingParameters, key) || len(items) == 0 {
			continue
		}
		passes := tagFilter(key, splitCommas(wanted))
		if passes == nil {
			attribute := key
			if _, ok := items[0][key]; !ok {
				attribute = filterAliases[key]
			}
			if _, ok := items[0][attribute]; !ok {
				return nil, cluster.Errorf(cluster.Invalid, "One or more arguments are either duplicate or invalid: %.64s", key)
			}
			passes = func(item object) bool {
				return slices.ContainsFunc(wanted, func(w string) bool { return matches(attribute, item[attribute], w) })
			}
		}
		items = slices.DeleteFunc(items, func(item object) bool { return !passes(item) })
	}
	return items, nil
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
	case []object:
		return slices.ContainsFunc(value, func(o object) bool { return text(o["id"]) == wanted })
	}
	return text(value) == wanted
}

// tagFilter returns the test that a query parameter stands for, or nil if it is not about tags.
func tagFilter(key string, wanted []string) func(object) bool {
	key, negated := strings.CutPrefix(key, "not-")
	if key != "tags" && key != "tags-any" {
		return nil
	}
	return func(item object) bool {
		tags, _ := item["tags"].([]string)
		found := 0
		for _, tag := range wanted {
			if slices.Contains(tags, tag) {
				found++
			}
		}
		return negated != (found == len(wanted) || found > 0 && key == "tags-any")
	}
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
