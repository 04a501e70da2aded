package listing_test

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"testing"

	"github.com/kilonova/kilonova/httpapi/listing"
)

// numbers is the list 0 to n-1. It counts the records that it yields and the items that it makes.
func numbers(n int, visited, made *int) listing.Spec[int, int] {
	return listing.Spec[int, int]{
		Records: func(yield func(int) bool) {
			for i := range n {
				if *visited++; !yield(i) {
					return
				}
			}
		},
		ID:   strconv.Itoa,
		Item: func(i int) (int, bool) { *made++; return i, true },
	}
}

// In the order of the records, the size of the list must not affect the cost of a page.
func TestRead_CostsAsMuchAsThePage(t *testing.T) {
	for _, c := range []struct {
		query         listing.Query
		visited, made int
	}{
		{listing.Query{Limit: 10}, 10, 10},
		{listing.Query{Limit: 10, LookAhead: true}, 11, 11},
		{listing.Query{Limit: 10, Marker: "99"}, 110, 11},
		{listing.Query{Limit: 0}, 1, 0},
	} {
		var visited, made int
		if _, err := numbers(100_000, &visited, &made).Read(c.query); err != nil || visited != c.visited || made != c.made {
			t.Errorf("%+v: visited %d records and made %d items, want %d and %d: %v", c.query, visited, made, c.visited, c.made, err)
		}
	}
}

// The list has the even numbers below 10. The caller may not see 7. Sorting must change nothing.
func TestRead_SelectsThePage(t *testing.T) {
	for _, compare := range []func(a, b int) int{nil, cmp.Compare[int]} {
		list := numbers(10, new(int), new(int))
		list.Item = func(i int) (int, bool) { return i, i != 7 }
		list.Filter, list.Compare = func(i int) bool { return i%2 == 0 }, compare
		for query, want := range map[listing.Query]string{
			{Limit: 2}:                               "{[0 2] 0 2 true false}",
			{Limit: 2, LookAhead: true}:              "{[0 2] 0 2 true true}",
			{Limit: 2, Marker: "4", LookAhead: true}: "{[6 8] 6 8 true false}",
			{Limit: 9, Marker: "3"}:                  "{[4 6 8] 4 8 false false}",
			{Limit: 1, Marker: "2", Offset: 1}:       "{[6] 6 6 true false}",
			{Limit: 2, Marker: "6", Reverse: true}:   "{[2 4] 2 4 true false}",
			{Limit: 2, Marker: "8"}:                  "{[]   false false}",
			{Limit: 2, Marker: "7"}:                  "marker [7] not found",
			{Limit: 0, Marker: "x"}:                  "marker [x] not found",
		} {
			p, err := list.Read(query)
			got := fmt.Sprintf("{%v %s %s %t %t}", p.Items, p.First, p.Last, p.Full, p.More)
			if err != nil {
				got = err.Error()
			}
			if got != want {
				t.Errorf("%+v: got %s, want %s", query, got, want)
			}
		}
		if p, _ := list.Read(listing.Query{Limit: 1, Marker: "3", Count: true}); p.Total != 5 {
			t.Errorf("counted %d matches, want 5", p.Total)
		}
	}
}

// The resource has the tags a and b. The results are those of Tags and FirstTags.
func TestTags_Match(t *testing.T) {
	for query, want := range map[string][2]bool{
		"tags=a,b": {true, true}, "tags=a,c": {}, "tags-any=c,a": {true, true}, "tags-any=c": {},
		"not-tags=a,c": {true, true}, "not-tags=a,b": {}, "not-tags-any=c": {true, true}, "not-tags-any=c,a": {},
		"tags=a&not-tags=b": {}, "tags=": {true, false}, "tags-any=c&tags-any=a": {true, false},
	} {
		q, _ := url.ParseQuery(query)
		have := []string{"a", "b"}
		if got := [2]bool{listing.Tags(q).Matches(have), listing.FirstTags(q).Matches(have)}; got != want {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}
