package volume

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/usertext"
)

// strictFiltersVersion is the microversion from which Cinder refuses a filter that a list does not have.
const strictFiltersVersion version = 31

// filters are the filters of each resource, as /resource_filters announces them.
var filters = map[string][]string{
	"volume": {"id", "name", "display_name", "description", "status", "metadata", "glance_metadata", "bootable", "encrypted",
		"multiattach", "migration_status", "availability_zone", "group_id", "size", "volume_type", "volume_type_id", "user_id",
		"host", "snapshot_id", "source_volid", "created_at", "updated_at", "consumes_quota"},
	"snapshot": {"id", "name", "display_name", "description", "status", "volume_id", "metadata", "availability_zone", "size",
		"user_id", "consumes_quota", "group_snapshot_id"},
	"backup": {"id", "name", "display_name", "description", "status", "volume_id", "snapshot_id", "metadata", "container",
		"availability_zone", "size", "user_id"},
	"group": {"id", "name", "description", "status", "availability_zone", "group_type_id", "group_snapshot_id", "source_group_id",
		"user_id"},
	"group_snapshot": {"id", "name", "description", "status", "group_id", "group_type_id", "user_id"},
	"attachment":     {"id", "volume_id", "status", "instance_id", "attach_status"},
	"message":        {"id", "resource_uuid", "resource_type", "event_id", "request_id", "message_level"},
	"pool":           {"name", "volume_type"},
	"volume_type":    {"id", "name", "is_public", "extra_specs"},
}

// listFilters says what lists can be filtered by.
func (c *call) listFilters() error {
	want, all := c.R.URL.Query().Get("resource"), []any{}
	for _, resource := range slices.Sorted(maps.Keys(filters)) {
		if want == "" || want == resource {
			all = append(all, map[string]any{"resource": resource, "filters": filters[resource]})
		}
	}
	return c.reply(http.StatusOK, map[string]any{"resource_filters": all})
}

// checkFilters refuses filters that a list does not have. collection is the resource's plural.
func (c *call) checkFilters(collection string, q url.Values) error {
	known, announced := filters[strings.TrimSuffix(collection, "s")]
	if !announced || c.Version < strictFiltersVersion {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(q)) {
		if !slices.Contains(notFilters, key) && !slices.Contains(known, strings.TrimSuffix(key, "~")) {
			return bad("Invalid filters %s are found in query options.", clip(key))
		}
	}
	return nil
}

// timeTests reads the filters created_at and updated_at, such as "gte:2025-01-01,lt:2025-02-01".
func timeTests(q url.Values) ([]func(*item) bool, error) {
	var tests []func(*item) bool
	for _, key := range []string{"created_at", "updated_at"} {
		if !q.Has(key) {
			continue
		}
		for comparison := range strings.SplitSeq(q.Get(key), ",") {
			operator, text, _ := strings.Cut(comparison, ":")
			signs, known := timeOperators[operator]
			limit, ok := parseTime(text)
			if !known || !ok {
				return nil, bad("Invalid %s filter '%s': use gt, gte, eq, neq, lt or lte, a colon and a time.", key, clip(comparison))
			}
			tests = append(tests, func(i *item) bool {
				at := i.born
				if key == "updated_at" {
					at = i.updated
				}
				return at != 0 && slices.Contains(signs, at.Std().Truncate(time.Microsecond).Compare(limit))
			})
		}
	}
	return tests, nil
}

// timeOperators gives the results of time.Time.Compare that each operator accepts.
var timeOperators = map[string][]int{"gt": {1}, "gte": {0, 1}, "eq": {0}, "neq": {-1, 1}, "lt": {-1}, "lte": {-1, 0}}

func parseTime(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// visibilityFilter reads is_public in a list of types. Administrators get the public ones unless
// they ask for the private ones, or with "none" for all. Others cannot filter by it.
func (c *call) visibilityFilter() (func(private bool) bool, error) {
	text := c.R.URL.Query().Get("is_public")
	public, ok := schema.Truth(text)
	switch {
	case !c.Caller.Admin() || strings.EqualFold(text, "none"):
		return func(bool) bool { return true }, nil
	case text != "" && !ok:
		return nil, bad("Invalid is_public filter [%s]", clip(text))
	}
	return func(private bool) bool { return private != (public || !ok) }, nil
}

// flag reads a boolean query parameter, which is false when it is absent.
func (c *call) flag(name string) (bool, error) {
	q := c.R.URL.Query()
	value, ok := schema.Truth(q.Get(name))
	if q.Has(name) && !ok {
		return false, cluster.Errorf(cluster.Invalid, "Value '%s' for '%s' is not a boolean.", clip(q.Get(name)), name)
	}
	return value, nil
}

// listQuery returns the query of a list, with each filter's value in the form in which the same
// value in a body is stored.
func (c *call) listQuery() url.Values {
	q := c.R.URL.Query()
	for key, values := range q {
		for i, text := range values {
			switch key {
			case "name", "display_name":
				values[i] = strings.TrimSpace(text)
			case "size":
				values[i] = usertext.Canonical(usertext.Int)(text)
			case "status":
				values[i] = strings.ToLower(text)
			case "id", "volume_id", "snapshot_id", "source_volid", "group_id", "group_snapshot_id", "instance_id", "resource_uuid":
				values[i] = rest.FilterID(text)
			}
		}
	}
	return q
}
