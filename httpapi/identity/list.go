package identity

import (
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxList is how many items a list has at most; Keystone says "truncated" then, too.
const maxList = 10000

func itoa(n int) string { return strconv.Itoa(n) }

// links are those around a list.
type links struct {
	Next     *string `json:"next"`
	Self     string  `json:"self"`
	Previous *string `json:"previous"`
}

// selfURL is the address that was asked for.
func selfURL(r *http.Request) string {
	u := rest.BaseURL(r) + r.URL.EscapedPath()
	if r.URL.RawQuery != "" {
		u += "?" + r.URL.RawQuery
	}
	return u
}

// replyList replies with a list under a name. Items are in the order of their IDs, which is that of the state.
func replyList[T any](w http.ResponseWriter, r *http.Request, name string, items []T, id func(T) string) error {
	return replyPage(w, r, name, listing.Of(slices.Values(items), id, nil))
}

// replyPage replies with the page of a list that the query asks for.
func replyPage[R, T any](w http.ResponseWriter, r *http.Request, name string, list listing.Spec[R, T]) error {
	q := r.URL.Query()
	query, paged := listing.Query{Limit: maxList, LookAhead: true}, q.Has("limit") || q.Get("marker") != ""
	if paged {
		p, err := rest.ParsePage(r, false)
		if err != nil {
			return err
		}
		query.Limit, query.Marker = p.Limit, p.Marker
	}
	page, err := list.Read(query)
	if err != nil {
		return err
	}
	l, body := links{Self: selfURL(r)}, map[string]any{name: page.Items}
	if page.More && !paged {
		body["truncated"] = true
	} else if page.More && page.Full {
		l.Next = rest.OrNull(rest.NextURL(r, page.Last))
	}
	body["links"] = l
	rest.Reply(w, http.StatusOK, body)
	return nil
}

// records describes a list for replyRecords.
type records[T any] struct {
	all     iter.Seq[T]
	id      func(T) string // what idOf finds in the rendered record
	selects func(T) bool
	render  func(T) object
}

// replyRecords is replyList for records that are rendered only until the page is full.
func replyRecords[T any](w http.ResponseWriter, r *http.Request, name string, list records[T]) error {
	return replyPage(w, r, name, listing.Spec[T, object]{Records: list.all, ID: list.id, Item: func(record T) (object, bool) {
		if !list.selects(record) {
			return nil, false
		}
		return list.render(record), true
	}})
}

// filter is what the query of a list asks for.
type filter struct {
	q    url.Values
	tags listing.TagFilter
}

func filterOf(r *http.Request) filter {
	q := r.URL.Query()
	return filter{q, listing.FirstTags(q)}
}

// is tells whether a field has the value that was asked for; a query without the field asks for nothing.
func (f filter) is(field, value string) bool { return !f.q.Has(field) || f.q.Get(field) == value }

// comparisons are the suffixes of inexact filters. With or without the prefix "i" they ignore case,
// as they do in Keystone on MySQL.
var comparisons = map[string]func(value, wanted string) bool{
	"contains": strings.Contains, "startswith": strings.HasPrefix, "endswith": strings.HasSuffix, "equals": strings.EqualFold,
}

// named is is for names, with Keystone's inexact comparisons.
func (f filter) named(field, value string) bool {
	if !f.is(field, value) {
		return false
	}
	for name := range f.q {
		comparison, ok := strings.CutPrefix(name, field+"__")
		if compare := comparisons[strings.TrimPrefix(comparison, "i")]; ok && compare != nil &&
			!compare(strings.ToLower(value), strings.ToLower(f.q.Get(name))) {
			return false
		}
	}
	return true
}

// flag is is for booleans: anything but 0 and false is true, as Keystone reads them.
func (f filter) flag(field string, value bool) bool {
	return !f.q.Has(field) || truth(f.q.Get(field)) == value
}

// truth reads a boolean of a query; a name without a value is true.
func truth(s string) bool { return s != "0" && !strings.EqualFold(s, "false") }

// asked tells whether a query switches something on.
func (f filter) asked(field string) bool { return f.q.Has(field) && truth(f.q.Get(field)) }

// made gives the ID of what a change made: the first attempt's when this was a repetition.
func made(res cluster.Result, proposed string) string {
	if len(res.IDs) > 0 {
		return res.IDs[0]
	}
	return proposed
}

// removedBefore tells whether a request cannot remove something because it did so before: its client did not get the answer.
func (s *server) removedBefore(r *http.Request, err error) bool {
	if cluster.CodeOf(err) != cluster.NotFound {
		return false
	}
	view, err := rest.View(r, s.backend)
	return err == nil && rest.Repeats(r, view)
}

// count counts what a sequence yields.
func count[T any](seq iter.Seq[T]) int {
	n := 0
	for range seq {
		n++
	}
	return n
}
