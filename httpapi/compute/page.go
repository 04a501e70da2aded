package compute

import (
	"iter"
	"net/http"
	"strconv"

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
	var j writer
	j.open('{').key(name).open('[')
	at := 0
	for x := range all {
		if at >= offset+limit {
			break
		}
		if at >= offset {
			write(&j, x)
		}
		at++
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

// readPage returns what rest.Cut needs of an ordered list to cut a page: the marker, if it is
// selected, and the selected records behind it until the page is full.
func readPage[T any](all iter.Seq[T], page rest.Page, id func(T) string, selects func(T) bool) []T {
	var read []T
	wanted := page.Limit
	if page.Marker != "" {
		wanted++
	}
	for x := range all {
		if len(read) == wanted {
			break
		}
		if (page.Marker == "" || len(read) > 0 || id(x) == page.Marker) && selects(x) {
			read = append(read, x)
		}
	}
	return read
}
