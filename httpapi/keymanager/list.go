package keymanager

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// filter turns the value of a query parameter into a test for rendered items.
type filter func(value string) (func(object) bool, error)

var containerFilters = map[string]filter{"name": equals("name"), "type": equals("type")}

var secretFilters = map[string]filter{
	"name": equals("name"), "alg": equals("algorithm"), "mode": equals("mode"), "secret_type": equals("secret_type"),
	"created": during("created"), "updated": during("updated"), "expiration": during("expiration"),
	"bits": func(value string) (func(object) bool, error) {
		return func(o object) bool { return value == "0" || value == fmt.Sprint(o["bit_length"]) }, nil
	},
	"acl_only": func(value string) (func(object) bool, error) {
		only, err := usertext.Bool(value)
		return func(object) bool { return !only }, err // No ACL names a user.
	},
}

var sortKeys = []string{"algorithm", "bit_length", "created", "expiration", "mode", "name", "secret_type", "status", "updated"}

func equals(attribute string) filter {
	return func(value string) (func(object) bool, error) {
		return func(o object) bool { return o[attribute] == value }, nil
	}
}

// comparisons are the results of time.Time.Compare that each operator accepts.
var comparisons = map[string][]int{"lt": {-1}, "lte": {-1, 0}, "gt": {1}, "gte": {0, 1}}

// during is a filter such as "gte:TIME,lt:TIME". A time without an operator must be equal.
func during(attribute string) filter {
	const maxConditions = 3 // two limits and a time
	return func(value string) (func(object) bool, error) {
		var conditions []func(time.Time) bool
		for _, condition := range strings.SplitN(value, ",", maxConditions) {
			operator, text, _ := strings.Cut(condition, ":")
			accepted := comparisons[operator]
			if accepted == nil {
				accepted, text = []int{0}, condition
			}
			limit, ok := isoTime(text)
			if !ok {
				return nil, errors.New("give ISO 8601 times, as in gte:2030-01-01,lt:2030-02-01T12:00:00")
			}
			conditions = append(conditions, func(t time.Time) bool { return slices.Contains(accepted, t.Compare(limit)) })
		}
		return func(o object) bool {
			t, ok := isoTime(fmt.Sprint(o[attribute]))
			return ok && !slices.ContainsFunc(conditions, func(holds func(time.Time) bool) bool { return !holds(t) })
		}, nil
	}
}

// queryFilter returns the test for all filters of a query.
func queryFilter(q url.Values, filters map[string]filter) (func(object) bool, error) {
	var tests []func(object) bool
	for name := range q {
		switch {
		case name == "limit" || name == "offset" || name == "sort" || name == "marker":
		case filters[name] == nil:
			return nil, cluster.Errorf(cluster.Invalid, "The query parameter %.64q is not supported.", name)
		case q.Get(name) != "":
			test, err := filters[name](q.Get(name))
			if err != nil {
				return nil, cluster.Errorf(cluster.Invalid, "The query parameter %s is not valid: %v.", name, err)
			}
			tests = append(tests, test)
		}
	}
	return func(o object) bool {
		return !slices.ContainsFunc(tests, func(passes func(object) bool) bool { return !passes(o) })
	}, nil
}

// queryOrder returns the order for a value such as "name,created:desc". Of equal items, the older is first.
func queryOrder(value string) (func(a, b object) int, error) {
	var keys []rest.Sort
	for _, part := range strings.SplitN(cmp.Or(value, "created"), ",", len(sortKeys)) {
		key, direction, _ := strings.Cut(part, ":")
		if !slices.Contains(sortKeys, key) || !slices.Contains([]string{"", "asc", "desc"}, direction) {
			return nil, cluster.Errorf(cluster.Invalid, "sort takes the keys %s, each alone or with :asc or :desc.", strings.Join(sortKeys, ", "))
		}
		keys = append(keys, rest.Sort{Key: key, Descending: direction == "desc"})
	}
	return listing.Order(append(keys, rest.Sort{Key: "created"}), func(key string, a, b object) int {
		return cmp.Or(compareAs[int](a[key], b[key]), compareAs[string](a[key], b[key]), compareAs[timestamp](a[key], b[key]))
	}, nil), nil
}

// compareAs compares two attributes. One that is null or of another type counts as zero.
func compareAs[T cmp.Ordered](a, b any) int {
	x, _ := a.(T)
	y, _ := b.(T)
	return cmp.Compare(x, y)
}

// replyPage replies with the page of items that the query asks for.
func (c *call) replyPage(kind string, items []object, filters map[string]filter) error {
	q := c.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(q.Get("limit"), strconv.Itoa(defaultLimit)))
	offset, badOffset := strconv.Atoi(cmp.Or(q.Get("offset"), "0"))
	if err != nil || badOffset != nil || limit < 0 || offset < 0 {
		return cluster.Errorf(cluster.Invalid, "limit and offset must be whole numbers.")
	}
	limit = min(max(limit, 1), maxLimit)
	list := listing.Of(slices.Values(items), func(o object) string { return idIn(o[kind+"_ref"].(string)) }, nil)
	if list.Compare, err = queryOrder(q.Get("sort")); err != nil {
		return err
	}
	if list.Filter, err = queryFilter(q, filters); err != nil {
		return err
	}
	marker := q.Get("marker") // Given a limit, the Python SDK asks with one for what follows the last page.
	if marker != "" {
		marker = idIn(marker)
	}
	page, err := list.Read(listing.Query{Limit: limit, Offset: offset, Marker: marker, Count: true})
	if err != nil {
		return err
	}
	reply := object{kind + "s": append([]object{}, page.Items...), "total": page.Total}
	link := func(name string, offset int) {
		q := c.URL.Query()
		q.Set("offset", strconv.Itoa(offset))
		q.Set("limit", strconv.Itoa(limit))
		reply[name] = rest.BaseURL(c.Request) + Path + "/v1/" + kind + "s?" + q.Encode()
	}
	if offset < page.Total-limit && len(page.Items) == limit {
		link("next", offset+limit)
	}
	if offset > 0 {
		link("previous", max(0, offset-limit))
	}
	rest.Reply(c.w, http.StatusOK, reply)
	return nil
}
