package network

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/kilonova/kilonova/cluster"
)

// item is one thing of a list: what it looks like to clients, and the values that filters and sort keys look at.
type item struct {
	id     string
	body   any
	values map[string][]string
	tags   []string

	// describe, if it is set, computes values when a filter or a sort key first needs them.
	describe func() map[string][]string
}

// lookup returns the values of an attribute. One that is not among the item's values is taken from
// what the caller sees of the item, so every attribute with a simple value is a filter and a sort key.
func (i *item) lookup(key string) (values []string, known bool) {
	if i.describe != nil {
		i.values, i.describe = i.describe(), nil
	}
	if values, known = i.values[key]; known {
		return values, true
	}
	attributes, err := members(i.body)
	raw, shown := attributes[key]
	var text string
	switch {
	case err != nil || !shown || raw[0] == '{' || raw[0] == '[':
		return nil, false
	case string(raw) == "null":
	case json.Unmarshal(raw, &text) == nil:
		values = one(text)
	default:
		values = one(string(raw))
	}
	i.values[key] = values
	return values, true
}

// changedSince reads the filter changed_since as the earliest updated_at that passes it.
func changedSince(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC().Format(time.RFC3339), nil
		}
	}
	return "", cluster.InvalidInput("changed_since", "'%s' is not a time such as 2025-01-31T12:00:00Z.", clip(text))
}

// one is the values of an attribute that has one.
func one(s string) []string { return []string{s} }

func flag(b bool) []string { return []string{strconv.FormatBool(b)} }

// notFilters are the query parameters that choose a part of a list.
var notFilters = []string{"limit", "marker", "page_reverse", "sort_key", "sort_dir", "fields", "changed_since",
	"tags", "tags-any", "not-tags", "not-tags-any"}

// list replies with the page that the query asks for, of items in any order.
func list(r *http.Request, name string, items []item) (any, error) {
	slices.SortStableFunc(items, func(a, b item) int { return strings.Compare(a.id, b.id) })
	return listRecords(r, name, records[item]{
		all: slices.Values(items), id: func(i item) string { return i.id }, sees: func(item) bool { return true },
		item: func(i item) item { return i }, idFilter: noIDFilter,
	})
}

// passes reports whether the item passes the query's filters, other than those by tags. since is from changedSince.
func (i *item) passes(q url.Values, since string) bool {
	if since != "" {
		if updated, _ := i.lookup("updated_at"); len(updated) == 1 && updated[0] < since {
			return false
		}
	}
	for key, wanted := range q {
		if slices.Contains(notFilters, key) {
			continue
		}
		have, known := i.lookup(key)
		if !known {
			continue
		}
		if key == "fixed_ips" && !hasAddress(have, wanted) ||
			key != "fixed_ips" && !slices.ContainsFunc(wanted, func(w string) bool { return matches(have, w) }) {
			return false
		}
	}
	return true
}

// matches compares a filter's value with an attribute's. A boolean may have any spelling.
func matches(have []string, want string) bool {
	if slices.Contains(have, want) {
		return true
	}
	if len(have) == 1 && (have[0] == "true" || have[0] == "false") {
		yes, ok := truth(want)
		return ok && have[0] == strconv.FormatBool(yes)
	}
	return false
}

// hasAddress tells whether one address of a port is all that the values of fixed_ips ask for. Of several values for the same thing, as two subnets, one is
// enough. They come one by one, or with commas between them.
func hasAddress(have, wanted []string) bool {
	choices := map[string][]string{}
	for _, w := range wanted {
		for part := range strings.SplitSeq(w, ",") {
			of, _, _ := strings.Cut(part, "=")
			choices[of] = append(choices[of], part)
		}
	}
	return slices.ContainsFunc(have, func(h string) bool {
		address := strings.Split(h, ",")
		for _, parts := range choices {
			if !slices.ContainsFunc(parts, func(part string) bool { return hasPart(address, part) }) {
				return false
			}
		}
		return true
	})
}

// hasPart tells whether one address is as a filter wants it: ip_address_substr=10.0 wants it to have that in it.
func hasPart(address []string, want string) bool {
	some, within := strings.CutPrefix(want, "ip_address_substr=")
	return slices.ContainsFunc(address, func(part string) bool {
		ip, is := strings.CutPrefix(part, "ip_address=")
		return part == want || within && is && strings.Contains(ip, some)
	})
}

// pick leaves only the fields that the query names; all when it names none.
func pick(body any, fields []string) (any, error) {
	if fields = withoutEmpty(fields); len(fields) == 0 {
		return body, nil
	}
	all, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	some := append(make(json.RawMessage, 0, len(all)), '{')
	for name, value := range gjson.ParseBytes(all).ForEach {
		if !slices.Contains(fields, name.Str) {
			continue
		}
		if len(some) > 1 {
			some = append(some, ',')
		}
		some = append(append(append(some, name.Raw...), ':'), value.Raw...)
	}
	return append(some, '}'), nil
}

// members returns the attributes of a body as JSON.
func members(body any) (all map[string]json.RawMessage, err error) {
	b, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(b, &all)
	return all, err
}

// show replies with one thing.
func show(r *http.Request, name string, i item) (any, error) {
	b, err := pick(i.body, r.URL.Query()["fields"])
	if err != nil {
		return nil, err
	}
	return map[string]any{name: b}, nil
}
