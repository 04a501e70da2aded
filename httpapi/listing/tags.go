package listing

import (
	"net/url"
	"slices"
	"strings"
)

// TagParameters are the query parameters that filter by tags. Each takes a comma-separated list.
var TagParameters = []string{"tags", "tags-any", "not-tags", "not-tags-any"}

// TagFilter holds the tags that a query names under each of the TagParameters that it has.
type TagFilter []tagTest

type tagTest struct {
	tags           []string
	anyOf, negated bool
}

// Tags reads the tag filters as Neutron and Octavia do: the values of a repeated parameter form one
// list, and empty tags are ignored.
func Tags(q url.Values) TagFilter {
	return tagFilter(q, func(values []string) []string {
		return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' })
	})
}

// FirstTags reads the tag filters for the compute and identity services: only the first value of a
// parameter counts, and an empty tag is one that no resource has.
func FirstTags(q url.Values) TagFilter {
	return tagFilter(q, func(values []string) []string { return strings.Split(values[0], ",") })
}

func tagFilter(q url.Values, split func([]string) []string) (f TagFilter) {
	for _, name := range TagParameters {
		if len(q[name]) == 0 {
			continue
		}
		if tags := split(q[name]); len(tags) > 0 {
			f = append(f, tagTest{tags, strings.HasSuffix(name, "-any"), strings.HasPrefix(name, "not-")})
		}
	}
	return f
}

// Matches reports whether a resource with the given tags passes the filter.
func (f TagFilter) Matches(have []string) bool {
	for _, test := range f {
		found := 0
		for _, tag := range test.tags {
			if slices.Contains(have, tag) {
				found++
			}
		}
		if test.negated == (found == len(test.tags) || test.anyOf && found > 0) {
			return false
		}
	}
	return true
}
