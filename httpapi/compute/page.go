package compute

import (
	"iter"
	"net/http"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// count reads a query parameter that counts something, at most a page of it.
func (c *call) count(name string, otherwise int) (int, error) {
	s := c.R.URL.Query().Get(name)
	if s == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseUint(s, 10, 31)
	if err != nil {
		return 0, bad("Invalid input for query parameters %s. Value: %s. '%s' does not match '^[0-9]*$'", name, s, s)
	}
	if name == "limit" {
		return min(int(n), rest.MaxPage), nil
	}
	return int(n), nil
}

// sendPage replies with those of a list that limit and offset name.
func sendPage[T any](c *call, name string, all iter.Seq[T], write func(*writer, T)) error {
	limit, err := c.count("limit", rest.MaxPage)
	if err != nil {
		return err
	}
	offset, err := c.count("offset", 0)
	if err != nil {
		return err
	}
	page, _ := listing.Of(all, func(T) string { return "" }, nil).Read(listing.Query{Limit: limit, Offset: offset})
	var j writer
	j.open('{').key(name).open('[')
	for _, x := range page.Items {
		write(&j, x)
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

// sendOne replies with one thing.
func sendOne[T any](c *call, name string, x T, write func(*writer, T)) error {
	var j writer
	j.open('{').key(name)
	write(&j, x)
	j.close('}')
	return c.send(http.StatusOK, &j)
}

// cutPage returns a page of records that are in order, and the marker of the next page or "".
func cutPage[T any](all []T, p rest.Page, id func(T) string) (items []T, next string, err error) {
	page, err := listing.Of(slices.Values(all), id, nil).Read(listing.QueryOf(p))
	return page.Items, page.Next(), err
}
