package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Pages reads a whole list, or fails. read returns the page at a position, and the position of the
// next page. The position of the first page, and the one after the last page, is "".
func Pages[T any](read func(at string) (page []T, next string, err error)) (all []T, _ error) {
	seen := map[string]bool{}
	for at := ""; !seen[at]; {
		seen[at] = true
		page, next, err := read(at)
		if at != "" && IsMissing(err) { // A 404 for a deleted marker must not pass for a missing list.
			return nil, fmt.Errorf("after %d items: %v", len(all), err)
		} else if err != nil {
			return nil, err
		}
		all, at = append(all, page...), next
		if at == "" {
			return all, nil
		}
	}
	return nil, errors.New("its pages lead in a circle")
}

// List reads all pages of a service's list, whose items are below key. path may have a query of its own.
func List[T any](ctx context.Context, s Service, path, key string, query url.Values) ([]T, error) {
	path, fixed, _ := strings.Cut(path, "?")
	first := strings.Trim(fixed+"&"+query.Encode(), "&")
	return Pages(func(at string) (items []T, next string, err error) {
		var page map[string]json.RawMessage
		if err = s.Get(ctx, strings.TrimSuffix(path+"?"+cmp.Or(at, first), "?"), "", &page); err == nil {
			err = json.Unmarshal(page[key], &items)
		}
		return items, nextQuery(page, key), err
	})
}

// nextQuery returns the query of the link to the next page of a list, or "" on the last page.
// Glance has that link in "next", Keystone in "links", and the other services in KEY_links.
func nextQuery(page map[string]json.RawMessage, key string) string {
	var links []struct{ Rel, Href string }
	var keystone struct{ Next string }
	var next string
	// The forms that a service does not use are absent, and fail to decode.
	_ = json.Unmarshal(page["next"], &next)
	_ = json.Unmarshal(page["links"], &keystone)
	_ = json.Unmarshal(page[key+"_links"], &links)
	for _, link := range links {
		if link.Rel == "next" {
			next = link.Href
		}
	}
	_, query, _ := strings.Cut(cmp.Or(next, keystone.Next), "?")
	return query
}

// ListInstances reads all pages of the list of servers in /cluster/v1.
func (c *Cloud) ListInstances(ctx context.Context, query url.Values) ([]clusterapi.ListedInstance, error) {
	const pageSize = 1000
	l, err := c.Cluster()
	if err != nil {
		return nil, err
	}
	route, read := clusterapi.ListInstances.WithQuery(query).With("limit", pageSize), 0
	all, err := Pages(func(string) (_ []clusterapi.ListedInstance, next string, _ error) {
		page, err := Call(ctx, l, route.With("offset", read))
		read += len(page.Instances)
		if len(page.Instances) == pageSize {
			next = strconv.Itoa(read)
		}
		return page.Instances, next, err
	})
	return all, Doing("list servers", err)
}
